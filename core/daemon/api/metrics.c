/*
 * metrics.c - GET /metrics: the metrics of status/metrics, and the durations of API requests. A
 * duration includes the time spent waiting, such as for a lock or a message.
 */
#include <inttypes.h>
#include <microhttpd.h>
#include <stdio.h>

#include "core/daemon/api/internal.h"
#include "core/reports/took.h"

void api_metrics_count(struct api_metric *m, unsigned status, uint64_t us)
{
	took_add(&m->took, us);
	m->failed += status >= 500;
}

void api_metrics(struct api *a, struct http_request *r)
{
	CLEANUP(freep) char *text = core_report(a->o.core, CORE_REPORT_METRICS);
	struct wire_buf b = {0};
	const char *path;
	char label[64];

	wire_buf_append(&b, text, strlen(text));
	wire_buf_print(&b,
		"# HELP coordfs_http_request_duration_seconds From the whole request to its "
		"answer, with what it waited for.\n"
		"# TYPE coordfs_http_request_duration_seconds histogram\n");
	for (size_t i = 0; (path = api_path(i)) != NULL; i++) {
		(void)snprintf(label, sizeof label, "path=\"%s\"", path);
		took_print(&b, "coordfs_http_request_duration_seconds", label, &a->metrics[i].took);
	}
	wire_buf_print(&b, "# HELP coordfs_http_failures_total Answers with a status from 500 on.\n"
			   "# TYPE coordfs_http_failures_total counter\n");
	for (size_t i = 0; (path = api_path(i)) != NULL; i++) {
		wire_buf_print(&b, "coordfs_http_failures_total{path=\"%s\"} %" PRIu64 "\n", path,
			a->metrics[i].failed);
	}
	http_answer(r, MHD_HTTP_OK, "text/plain; version=0.0.4; charset=utf-8", b.data, b.len);
	wire_buf_fini(&b);
}
