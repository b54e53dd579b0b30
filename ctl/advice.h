/*
 * advice.h - commands that coordctl prints for the user to run later.
 */
#ifndef COORDFS_CTL_ADVICE_H
#define COORDFS_CTL_ADVICE_H

#include <stdio.h>

#include "ctl/ctl.h"

/* Print "coordctl", and the options that lead to the same cluster as the same user. */
void advice_begin(FILE *f, const struct ctl *ctl);
/* Print a blank and the text, quoted for a shell. */
void advice_word(FILE *f, const char *text);
/* Prints nothing if `value` is NULL. */
void advice_option(FILE *f, const char *name, const char *value);
/* Print the first operand, which may look like an option. */
void advice_operand(FILE *f, const char *text);

#endif
