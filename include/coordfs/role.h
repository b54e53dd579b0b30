/*
 * role.h - the roles of HTTP tokens. Each has the rights of those before it.
 */
#ifndef COORDFS_ROLE_H
#define COORDFS_ROLE_H

/* The log has these numbers. */
enum api_role {
	ROLE_NONE,
	ROLE_READ,
	ROLE_WORK,
	ROLE_ADMIN,
	ROLES,
};

#endif
