/*
 * wording.h - puts a message of the HTTP API into the words of coordctl.
 *
 * The API names fields and routes, such as 'queue_name' and /cache/list. A user of coordctl has
 * typed neither, and knows arguments, options and commands.
 */
#ifndef COORDFS_CTL_HTTP_WORDING_H
#define COORDFS_CTL_HTTP_WORDING_H

/* The result is valid until the next call. */
const char *wording_for_coordctl(const char *message);

#endif
