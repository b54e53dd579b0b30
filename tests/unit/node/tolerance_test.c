/*
 * tolerance_test.c - the failure tolerance, for all small clusters.
 *
 * The oracle shares no code and no method with the product. It lets voters fail one after the
 * other, sends a message along all paths of up to two links, and grows a quorum voter by voter.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/reports/tolerance/tolerance.h"
#include "include/coordfs/util.h"

struct cluster {
	int n;
	bool link[RAFT_VOTERS_MAX][RAFT_VOTERS_MAX];
	bool able[RAFT_VOTERS_MAX];
	bool down[RAFT_VOTERS_MAX];
};

static bool arrives(const struct cluster *c, int at, int to, int links_left)
{
	for (int next = 0; next < c->n && links_left > 0; next++) {
		if (c->link[at][next] && !c->down[next] &&
			(next == to || arrives(c, next, to, links_left - 1))) {
			return true;
		}
	}
	return false;
}

static bool quorum_grows(const struct cluster *c, int *quorum, int size)
{
	if (2 * size > c->n) {
		return true;
	}
	for (int next = size > 0 ? quorum[size - 1] + 1 : 0; next < c->n; next++) {
		bool fits = c->able[next] && !c->down[next];

		for (int i = 0; i < size && fits; i++) {
			fits = arrives(c, quorum[i], next, 2);
		}
		quorum[size] = next;
		if (fits && quorum_grows(c, quorum, size + 1)) {
			return true;
		}
	}
	return false;
}

static bool survives(struct cluster *c, int failures, int from)
{
	bool well = quorum_grows(c, (int[RAFT_VOTERS_MAX]){0}, 0);

	for (int victim = from; victim < c->n && failures > 0 && well; victim++) {
		c->down[victim] = true;
		well = survives(c, failures - 1, victim + 1);
		c->down[victim] = false;
	}
	return well;
}

static unsigned oracle(struct cluster *c)
{
	int failures = 0;

	while (survives(c, failures + 1, 0)) {
		failures++;
	}
	return (unsigned)failures;
}

/* `links` has a bit for each pair. A fault shows in one of three ways, which `way` chooses: as the
 * first of the two facts, as the second, or as both. */
static void check(int n, unsigned links, unsigned able, unsigned way)
{
	struct cluster c = {.n = n};
	struct voter_facts f = {.n_voters = (unsigned)n};
	unsigned pair = 0;

	for (int a = 0; a < n; a++) {
		c.able[a] = (able >> a & 1) != 0;
		f.caught_up |= (unsigned)(c.able[a] || way == 0) << a;
		f.can_write |= (unsigned)(c.able[a] || way == 1) << a;
		for (int b = 0; b < a; b++) {
			c.link[a][b] = c.link[b][a] = (links >> pair++ & 1) != 0;
			f.reaches[a] |= (unsigned)(c.link[a][b] || way == 0) << b;
			f.reaches[b] |= (unsigned)(c.link[a][b] || way == 1) << a;
		}
	}
	if (tolerance_of(&f) != oracle(&c)) {
		fail_msg("%d voters, links %#x, able %#x, way %u: %u, but the oracle says %u", n,
			links, able, way, tolerance_of(&f), oracle(&c));
	}
}

/* Checks C16. */
static void all_graphs_of_up_to_five_voters_agree_with_the_oracle(void **state)
{
	for (int n = 1; n <= 5; n++) {
		for (unsigned links = 0; links < 1u << n * (n - 1) / 2; links++) {
			for (unsigned able = 0; able < 1u << n; able++) {
				for (unsigned way = 0; way < 3; way++) {
					check(n, links, able, way);
				}
			}
		}
	}
}

static struct voter_facts well(unsigned n)
{
	const unsigned all = (1u << n) - 1;
	struct voter_facts f = {.n_voters = n, .caught_up = all, .can_write = all};

	for (unsigned i = 0; i < n; i++) {
		f.reaches[i] = all;
	}
	return f;
}

static void a_cluster_without_faults_spares_a_minority(void **state)
{
	static const unsigned spared[RAFT_VOTERS_MAX + 1] = {0, 0, 0, 1, 1, 2, 2, 3};

	for (unsigned n = 0; n < ARRAY_SIZE(spared); n++) {
		const struct voter_facts f = well(n);

		assert_int_equal(tolerance_of(&f), spared[n]);
	}
}

static void one_broken_link_matters_for_three_voters_but_not_for_five(void **state)
{
	struct voter_facts three = well(3), five = well(5);

	three.reaches[1] &= ~4u;
	five.reaches[1] &= ~4u;
	assert_int_equal(tolerance_of(&three), 0);
	assert_int_equal(tolerance_of(&five), 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(all_graphs_of_up_to_five_voters_agree_with_the_oracle),
		cmocka_unit_test(a_cluster_without_faults_spares_a_minority),
		cmocka_unit_test(one_broken_link_matters_for_three_voters_but_not_for_five),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
