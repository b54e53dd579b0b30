/*
 * settings.h - what must be the same on all servers. They compare digests of it, and report a
 * difference that lasts as the problem settings_differ.
 *
 * A new setting needs a name here, its row in core/base/settings.c, and a call of
 * core_setting_is().
 */
#ifndef COORDFS_SETTINGS_H
#define COORDFS_SETTINGS_H

#include "include/coordfs/core.h"

enum core_setting {
	CORE_SETTING_HTTP_TOKENS,
	CORE_SETTING_SECRET,
	CORE_SETTING_STORE,
	CORE_SETTING_STORE_QUOTA,
	CORE_SETTINGS_
};

/* Until this call, the server takes no part in the comparison of the setting. The digest goes only
 * to other servers, and into no report: it would let a reader test a guess of a token. */
void core_setting_is(struct core *c, enum core_setting which, uint64_t digest);

#endif
