/*
 * mix.c - draws the profile and the features of a run from its seed.
 *
 * Faults hide where features meet, so a seed has its own subset of them (Groce and others, "Swarm
 * Testing", 2012). A run whose profile is named gets fewer features: these are the runs for the
 * part that is being changed.
 */
#include "tests/sim/sim.h"

#include <limits.h>
#include <stdio.h>

/* These need other options than the default ones. */
#define NOT_WITH_DEFAULTS ((unsigned)(WITH_NEW_OPTIONS | WITH_DAMAGE | WITH_LOSSES))

#define CHECK_SEEDS 10000
#define CHECK_FEATURE_MIN 500 /* of these seeds: the suite's 200 then have about ten */
#define CHECK_PROFILE_MIN 100
#define SUITE_SEEDS 200 /* as in meson.build */

static const struct {
	enum sim_feature feature;
	const char *name;
	unsigned mixed; /* permille of the runs that draw their profile */
	unsigned named; /* permille of the others */
} features[] = {
	{WITH_MOUNTS, "mounts", 600, 0},
	{WITH_TAKEOVERS, "takeovers", 500, 0},
	{WITH_QUEUES, "queues", 500, 400},
	{WITH_VALUES, "values", 600, 400},
	{WITH_STORE, "store", 300, 0},
	{WITH_BACKLOG, "backlog", 400, 0},
	{WITH_NEW_OPTIONS, "new-options", 400, 150},
	{WITH_DRIFT, "drift", 330, 330},
	{WITH_MOMENTS, "moments", 500, 0},
	{WITH_KILLS, "kills", 300, 0},
	{WITH_MAKERS, "makers", 400, 400},
	{WITH_DAMAGE, "damage", 500, 0},
	{WITH_FATES, "fates", 400, 0},
	{WITH_LOSSES, "losses", 80, 0},
	{WITH_RULES, "rules", 400, 0},
	{WITH_SLOW_GRANTS, "slow-grants", 250, 0},
	{WITH_DEFAULTS, "defaults", 100, 0},
	{WITH_EPHEMERAL, "ephemeral", 300, 0},
	{WITH_CLUSTER_LEASES, "cluster-leases", 250, 0},
	{WITH_ROAMING, "roaming", 400, 0},
	{WITH_BATCHES, "batches", 400, 0},
	{WITH_NEW_TOKENS, "new-tokens", 300, 0},
	{WITH_HISTORY, "history", 150, 0},
	{WITH_RESTORES, "restores", 200, 0},
	{WITH_TOURS, "tours", 300, 0},
	{WITH_COMMITS, "commits", 200, 0},
};

static const struct {
	unsigned weight;
	unsigned needs; /* features */
	unsigned bars;
} profiles[BIASES] = {
	[BIAS_PLAIN] = {12},
	[BIAS_SHORT_LEADERS] = {2},
	[BIAS_LEASES] = {1},
	[BIAS_QUEUES] = {6, WITH_QUEUES},
	[BIAS_VALUES] = {6, WITH_VALUES},
	[BIAS_TIMEOUTS] = {1},
	[BIAS_HANDOVERS] = {2},
	[BIAS_ORDER] = {2, 0, WITH_MAKERS},
	[BIAS_SLOTS] = {1, 0, WITH_MAKERS},
	[BIAS_MEMBERS] = {3},
	[BIAS_REPLACEMENTS] = {3},
	[BIAS_TAKEOVERS] = {4, WITH_TAKEOVERS},
	[BIAS_SESSIONS] = {6, WITH_MOUNTS | WITH_VALUES | WITH_MOMENTS},
};

static enum sim_bias draw_bias(struct rng *r)
{
	unsigned weights[BIASES];

	for (size_t i = 0; i < BIASES; i++) {
		weights[i] = profiles[i].weight;
	}
	return (enum sim_bias)rng_weighted(r, weights, BIASES);
}

void mix_draw(struct sim_options *o)
{
	struct rng r = {o->seed ^ UINT64_C(0x6d6978)};
	const bool mixed = o->bias == BIAS_ANY;
	/* The seed must not take away a feature that the user has asked for. */
	const unsigned bars = (o->features & NOT_WITH_DEFAULTS) != 0 ? WITH_DEFAULTS : 0;

	if (mixed) {
		o->bias = draw_bias(&r);
	}
	o->features |= profiles[o->bias].needs;
	for (size_t i = 0; i < ARRAY_SIZE(features) && !o->exact; i++) {
		if (rng_permille(&r, mixed ? features[i].mixed : features[i].named)) {
			o->features |= features[i].feature & ~(profiles[o->bias].bars | bars);
		}
	}
	if ((o->features & (WITH_HISTORY | WITH_COMMITS)) != 0) {
		o->features |= WITH_VALUES;
	}
	if ((o->features & WITH_LOSSES) != 0) {
		o->features |= WITH_BACKLOG | WITH_DAMAGE;
	}
	if ((o->features & WITH_DEFAULTS) != 0) {
		o->features &= ~NOT_WITH_DEFAULTS;
	}
	if ((o->features & WITH_BACKLOG) == 0) {
		o->features &= ~(unsigned)WITH_DAMAGE; /* it would only switch checks off */
	}
	if ((o->features & WITH_DAMAGE) != 0) {
		o->features &= ~(unsigned)WITH_RESTORES; /* its check reads all jobs */
		o->features &= ~(unsigned)WITH_TOURS;    /* a step must know its result */
	}
}

void mix_to_text(unsigned set, char *ret_text, size_t size)
{
	size_t len = 0;

	ret_text[0] = '\0';
	for (size_t i = 0; i < ARRAY_SIZE(features) && len < size; i++) {
		if ((set & features[i].feature) != 0) {
			len += (size_t)snprintf(ret_text + len, size - len, "%s%s",
				len > 0 ? "," : "", features[i].name);
		}
	}
}

static unsigned feature_named(const char *name, size_t len)
{
	for (size_t i = 0; i < ARRAY_SIZE(features); i++) {
		if (strlen(features[i].name) == len && memcmp(features[i].name, name, len) == 0) {
			return features[i].feature;
		}
	}
	return 0;
}

bool mix_from_text(const char *text, unsigned *set)
{
	do {
		size_t len = strcspn(text, ",");

		if (feature_named(text, len) == 0) {
			return false;
		}
		*set |= feature_named(text, len);
		text += len;
	} while (*text++ != '\0');
	return true;
}

/* Does the suite run each feature with the default options, unless it needs others? */
static bool defaults_meet_all(void)
{
	const unsigned last = WITH_END_ - 1;
	unsigned lacking = (2 * last - 1) & ~NOT_WITH_DEFAULTS;
	char names[256];

	for (uint64_t seed = 1; seed <= SUITE_SEEDS; seed++) {
		struct sim_options o = {.seed = seed, .bias = BIAS_ANY};

		mix_draw(&o);
		if ((o.features & WITH_DEFAULTS) != 0) {
			lacking &= ~o.features;
		}
	}
	if (lacking != 0) {
		mix_to_text(lacking, names, sizeof names);
		(void)printf("none of the first %u seeds has the defaults and: %s\n", SUITE_SEEDS,
			names);
	}
	return lacking == 0;
}

/* This goes by the bits of enum sim_feature, so it notices a feature that the table lacks. */
bool mix_check(void)
{
	unsigned with_feature[sizeof(unsigned) * CHAR_BIT] = {0};
	unsigned with_profile[BIASES] = {0};
	bool ok = true;

	for (uint64_t seed = 1; seed <= CHECK_SEEDS; seed++) {
		struct sim_options o = {.seed = seed, .bias = BIAS_ANY};

		mix_draw(&o);
		with_profile[o.bias]++;
		for (unsigned bit = 0; 1u << bit < WITH_END_; bit++) {
			with_feature[bit] += o.features >> bit & 1;
		}
	}
	for (unsigned bit = 0; 1u << bit < WITH_END_; bit++) {
		const bool is_rare = with_feature[bit] < CHECK_FEATURE_MIN;
		char name[32];

		mix_to_text(1u << bit, name, sizeof name);
		(void)printf("feature %2u %-12s in %4u of %u seeds%s\n", bit, name,
			with_feature[bit], CHECK_SEEDS, is_rare ? ": TOO FEW" : "");
		ok = ok && !is_rare;
	}
	for (unsigned bias = BIAS_ANY + 1; bias < BIASES; bias++) {
		const bool is_rare = with_profile[bias] < CHECK_PROFILE_MIN;

		(void)printf("profile %2u %-12s in %4u of %u seeds%s\n", bias, "",
			with_profile[bias], CHECK_SEEDS, is_rare ? ": TOO FEW" : "");
		ok = ok && !is_rare;
	}
	return defaults_meet_all() && ok;
}
