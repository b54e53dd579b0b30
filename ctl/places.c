/*
 * places.c - the paths and the unit of a cluster's name. etc/coordd@.service.in has the same.
 */
#include "ctl/places.h"

#include <stdio.h>

#include "include/coordfs/util.h"
#include "common/paths.h"

#define LETTERS_AND_DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

bool places_is_name(const char *name)
{
	return strspn(name, LETTERS_AND_DIGITS) > 0 && strlen(name) <= PLACES_NAME_MAX &&
	       name[strspn(name, LETTERS_AND_DIGITS "-_")] == '\0';
}

struct places places_of(const char *name)
{
	struct places p = {name, MACHINE_DIR, MACHINE_SOCKET, MACHINE_MOUNT, "coordd", OPTIONS_FILE,
		CLIENT_OPTIONS_FILE, MACHINE_CLIENT_TOKEN};

	if (name == NULL) {
		return p;
	}
	ASSERT(places_is_name(name));
	(void)snprintf(p.dir, sizeof p.dir, PLACES_NAMED_DIR "/%s", name);
	(void)snprintf(p.socket, sizeof p.socket, "%s/http.sock", p.dir);
	(void)snprintf(p.mount, sizeof p.mount, MACHINE_MOUNT "-%s", name);
	(void)snprintf(p.unit, sizeof p.unit, "coordd@%s", name);
	(void)snprintf(p.options, sizeof p.options, MACHINE_CONFIG_DIR "/%s.options", name);
	(void)snprintf(
		p.client_options, sizeof p.client_options, MACHINE_CONFIG_DIR "/%s.client", name);
	(void)snprintf(p.client_token, sizeof p.client_token, MACHINE_CONFIG_DIR "/%s.token", name);
	return p;
}
