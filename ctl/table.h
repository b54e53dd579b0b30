/*
 * table.h - output in columns, whatever the texts contain.
 */
#ifndef COORDFS_CTL_TABLE_H
#define COORDFS_CTL_TABLE_H

#include <cjson/cJSON.h>
#include <stdbool.h>
#include <stddef.h>

#include "include/coordfs/util.h"

#define TABLE_COLUMNS_MAX 12

struct cell;

/* Initialise as {.columns = N}. */
struct table {
	size_t columns;
	struct cell *cells; /* owned, row by row */
	size_t n;
};

/* Add the next cell, cut to a width that leaves room for others. Only the last of a row may be
 * long. */
void PRINTF_LIKE(2, 3) table_add(struct table *t, const char *fmt, ...);
/* Continue the last cell with a text, which is cut to a width of its own. */
void table_extend(struct table *t, const char *text);
/* Add a text that users have chosen, as table_name() shows it. */
void table_add_text(struct table *t, const char *text);
/* Add the "duration_ms" of a run, or "-" if it has none. */
void table_add_duration(struct table *t, const cJSON *run);
/* Add a duration, or "-" for NAN. */
void table_add_ms(struct table *t, double ms);
/* Print the table and free it. */
void table_print(struct table *t);

/* The text as it is, or as a JSON string if it is not `plain`, is empty, or has characters that a
 * terminal would not show. The caller frees it. */
char *table_text(const char *text, bool plain);
/* The same for a name, which is not plain if it has blanks. */
char *table_name(const char *name);

/* Turn a name that an answer marks with "not_utf8" into its bytes, in place. */
void table_restore_bytes(char *name);

/* Make what a program has written plain text, in place: remove escape sequences, and control
 * characters except line ends and tabs. A byte that is no UTF-8 becomes '?'. Appends a NUL. */
void table_clean(char *text, size_t len);
/* Print such output, cleaned and indented. */
void table_print_output(const char *output);

/* Format a time of a report, in milliseconds of Unix time; without the day if that is today. */
const char *table_time(double unix_ms, char ret_text[32]);
const char *table_time_with_seconds(double unix_ms, char ret_text[32]);

#endif
