/*
 * advice.c - prints the words of a command, quoted for a shell.
 */
#include "ctl/advice.h"

#include "include/coordfs/shell_word.h"
#include "ctl/http/client.h"
#include "ctl/http/url_credentials.h"

void advice_word(FILE *f, const char *text)
{
	CLEANUP(freep) char *word = shell_word(text);

	(void)fprintf(f, " %s", word);
}

void advice_option(FILE *f, const char *name, const char *value)
{
	if (value != NULL) {
		advice_word(f, name);
		advice_word(f, value);
	}
}

void advice_operand(FILE *f, const char *text)
{
	(void)fputs(text[0] == '-' ? " --" : "", f);
	advice_word(f, text);
}

void advice_begin(FILE *f, const struct ctl *ctl)
{
	const bool is_url = client_is_url(ctl->socket);

	(void)fputs("coordctl", f);
	if (ctl->names_node) {
		advice_option(f, is_url ? "--url" : "--socket", ctl->socket);
	} else {
		advice_option(f, "--cluster",
			ctl->cluster != NULL ? ctl->cluster : getenv("COORDFS_CLUSTER"));
	}
	if (is_url) {
		advice_option(f, "--ca", url_authority_name());
		advice_option(f, "--token-file", url_token_name());
	}
}
