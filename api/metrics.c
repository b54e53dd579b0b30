/*
 * metrics.c - GET /metrics: the metrics of status/metrics, and the durations of API requests. A
 * duration includes the time spent waiting, such as for a lock or a message.
 */
#include <microhttpd.h>

#include "api/internal.h"
#include "core/reports/metrics.h"

void api_metrics_count(struct api_metric *m, unsigned status, uint64_t us)
{
	took_add(&m->took, us);
	m->failed += status >= 500;
}

void api_metrics(struct api *a, struct http_request *r)
{
	struct metrics_path paths[METRICS_PATHS];
	CLEANUP(freep) char *text = NULL;
	size_t n = 0;

	for (; api_path(n) != NULL; n++) {
		paths[n] = (struct metrics_path){
			api_path(n), &a->metrics[n].took, a->metrics[n].failed};
	}
	text = metrics_text(a->o.core, paths, n);
	http_answer(r, MHD_HTTP_OK, "text/plain; version=0.0.4; charset=utf-8", text, strlen(text));
}
