/*
 * url_files.h - keeps the files of --ca and --token-file usable for later connections, and for the
 * commands that coordctl runs.
 */
#ifndef COORDFS_CTL_HTTP_URL_FILES_H
#define COORDFS_CTL_HTTP_URL_FILES_H

/* Make both paths in the environment absolute, and replace a pipe of --ca by a copy. Call this
 * before any thread or child starts. */
void url_files_pin(void);

#endif
