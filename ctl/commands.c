/*
 * commands.c - see commands.h.
 */
#include "ctl/commands.h"

#include <stdio.h>

static const struct command commands[] = {
	{"init", "[OPTION...]", "make this machine the first node of a new cluster",
		"  --address HOST[:PORT]   where other machines reach this one\n"
		"  --ttl TIME              how long others can join with the token (30m)\n",
		ctl_init, true},
	{"join", "[OPTION...] HOST[:PORT] TOKEN",
		"make this machine a node or a client of the cluster that has made the token",
		"  --client                a client, as workers should be; HOST may be a list\n"
		"  --address HOST[:PORT]   where other machines reach this one\n"
		"  --learner               the node has no vote\n",
		ctl_join, true},
	{"token", "[OPTION... | list | revoke NAME]",
		"print the command by which another machine joins; list or revoke client tokens",
		"  --client             the machines become clients: for workers, any number\n"
		"  --name NAME          of a client token, for list and revoke\n"
		"  --ttl TIME           how long it can be used (30m; with --client: no limit)\n"
		"  --secret-file FILE   of the node (/etc/coordfs/secret)\n",
		ctl_token, false},
	{"leave", "",
		"remove the node of this machine from its cluster, stop it, and delete its data",
		NULL, ctl_leave, false},
	{"secret rotate", "[--secret-file FILE]", "give all nodes a new secret while they run",
		"  --secret-file FILE   of this node (/etc/coordfs/secret)\n", ctl_secret_rotate,
		false},
	{"status", "", "is the cluster well? nodes, leader, and how much there is", NULL,
		ctl_status, false},
	{"members", "[list | add HOST:PORT | promote NODE | demote NODE | remove NODE]",
		"the nodes of the cluster", NULL, ctl_members, false},
	{"clients", "[PATTERN]", "the client mounts, or those whose host name matches", NULL,
		ctl_clients, false},
	{"restart", "",
		"replace the node's coordd by the installed one; the mount and its locks stay",
		NULL, ctl_restart, false},
	{"events", "", "what happens, as it happens", NULL, ctl_events, false},
	{"lock list", "", "the locks, and who has them", NULL, ctl_lock_list, false},
	{"lock run", "[OPTION...] NAME -- COMMAND...", "run a command while it has the lock",
		"  -n, --nonblock          do not wait for the lock\n"
		"  -w, --timeout SECONDS   do not wait for longer than this\n"
		"  -E, --conflict-exit-code STATUS\n"
		"                          the exit status if others have the lock (1)\n"
		"      --max N             so many may hold the lock at the same time\n"
		"      --max-time TIME     end the command when it has run for this long\n"
		"      --once-per PERIOD   only if the command has not succeeded in this period "
		"yet,\n"
		"                          on any node: minute, hour, day, week, or such as 15m, "
		"6h\n"
		"      --no-retry          with --once-per: not if it has begun in this period\n"
		"  -s, --shared            share the lock with others that do the same\n"
		"      --ttl SECONDS       how long the node keeps the lock when it does not hear\n"
		"                          from coordctl (10)\n",
		ctl_lock_run, false},
	{"lock runs", "", "the last run of each job of --once-per", NULL, ctl_lock_runs, false},
	{"lock break", "[--token TOKEN] NAME", "take the lock away from all who have it",
		"  --token TOKEN   only from holders whose token is at most this\n", ctl_lock_break,
		false},
	{"queue list", "", "the queues, with their messages, readers and limits", NULL,
		ctl_queue_list, false},
	{"queue push", "[OPTION...] NAME [MESSAGE...]",
		"push messages, or each line of standard input",
		"  --whole        standard input is one message\n"
		"  --delay TIME   the messages join the queue after this long, such as 10m\n"
		"  --at TIME      or at this time, such as 18:30 or '2030-01-31 06:00'\n"
		"  --unique KEY   add nothing while the queue has a message with this key\n",
		ctl_queue_push, false},
	{"queue pop", "[OPTION...] NAME", "take the oldest message and print it",
		"  -n, --nonblock          do not wait for a message\n"
		"  -w, --timeout SECONDS   do not wait for longer than this\n"
		"      --whole             print the message without a newline\n",
		ctl_queue_pop, false},
	{"queue run", "[OPTION...] NAME[/NAME...] -- COMMAND...",
		"run a command for each message, taken from the first queue that has one",
		"  -j, --jobs N            run up to N commands at once\n"
		"  -1, --once              take one message\n"
		"  -n, --nonblock          end when the queue is empty\n"
		"  -w, --timeout SECONDS   end when the queue has been empty for this long\n"
		"  -d, --delay SECONDS     wait before a failed message comes again\n"
		"  -D, --dead STATUS       the exit status that makes a message a dead letter\n"
		"      --line              end the command's input with a newline, for 'read'\n"
		"      --max-time TIME     end a job, as failed, when it has run for this long\n"
		"      --grace TIME        when asked to stop, let the job go on for this long\n"
		"      --ttl SECONDS       how long the node keeps the message when it does not\n"
		"                          hear from coordctl (10)\n",
		ctl_queue_run, false},
	{"queue peek", "[-c COUNT] NAME", "show the oldest messages without taking them",
		"  -c, --count COUNT   how many (100)\n", ctl_queue_peek, false},
	{"queue dead", "[-c COUNT] NAME", "show the dead letters: messages that failed too often",
		"  -c, --count COUNT   how many (100)\n", ctl_queue_dead, false},
	{"queue delayed", "[-c COUNT] NAME", "show the messages that wait for their time",
		"  -c, --count COUNT   how many (100)\n", ctl_queue_delayed, false},
	{"queue requeue", "NAME [ID...]",
		"put the dead letters back into their queue, or these dead or delayed messages",
		NULL, ctl_queue_requeue, false},
	{"queue remove", "NAME ID...", "remove messages: waiting, in flight, delayed or dead", NULL,
		ctl_queue_remove, false},
	{"queue pause", "NAME", "give out no more messages; pushes go on", NULL, ctl_queue_pause,
		false},
	{"queue resume", "NAME", "end the pause", NULL, ctl_queue_resume, false},
	{"queue wait", "[-w TIME] NAME",
		"wait until all messages are done; exit with 1 if one has died meanwhile",
		"  -w, --timeout TIME   exit with 124 after this long\n", ctl_queue_wait, false},
	{"queue set", "OPTION... NAME", "set the limits of a queue; 0: none",
		"  --max-deliveries N   a message that has failed so often is a dead letter (5)\n"
		"  --timeout SECONDS    how long a message may be in flight\n"
		"  --max-depth N        how many messages the queue may have\n"
		"  --backoff TIME       the delay after a failure; it doubles with each further "
		"one\n"
		"  --max-backoff TIME   up to this (1h)\n"
		"  --keep-taken yes|no  keep for a while what programs took: NAME@taken\n",
		ctl_queue_set, false},
	{"watch", "[OPTION...] KEY [-- COMMAND...]",
		"each time the value or directory cache/KEY has changed, print that or run a "
		"command",
		"  -c, --current   begin with the value that is there\n"
		"  -1, --once      end after the first change\n",
		ctl_watch, false},
	{"backup", "[--dir DIR] FILE", "save all that the cluster has, as of now",
		"  --dir DIR   read the directory of a stopped node; needs no majority\n",
		ctl_backup, true},
	{"ca", "", "print the certificate by which clients recognise the nodes: for curl --cacert",
		NULL, ctl_ca, false},
	{"restore", "FILE --dir DIR --listen HOST:PORT", "make DIR the first node of a new cluster",
		NULL, ctl_restore, true},
};

/* Does the name begin with this word? */
static bool begins_with(const char *name, const char *word)
{
	size_t len = strlen(word);

	return strncmp(name, word, len) == 0 && (name[len] == ' ' || name[len] == '\0');
}

const struct command *command_find(char **words, int *ret_words)
{
	*ret_words = 0;
	for (size_t i = 0; i < ARRAY_SIZE(commands) && words[0] != NULL; i++) {
		const char *verb = strchr(commands[i].name, ' ');

		if (!begins_with(commands[i].name, words[0])) {
			continue;
		}
		*ret_words = 1;
		if (verb == NULL) {
			return &commands[i];
		}
		if (words[1] != NULL && strcmp(verb + 1, words[1]) == 0) {
			*ret_words = 2;
			return &commands[i];
		}
	}
	return NULL;
}

void commands_help(const char *word)
{
	for (size_t i = 0; i < ARRAY_SIZE(commands); i++) {
		if (word == NULL || begins_with(commands[i].name, word)) {
			(void)printf("  %s%s%s\n        %s\n", commands[i].name,
				commands[i].args[0] != '\0' ? " " : "", commands[i].args,
				commands[i].does);
		}
	}
}

void command_help(const struct command *c)
{
	(void)printf("Usage: coordctl [--socket FILE] [--json] %s %s\n\n%s\n", c->name, c->args,
		c->does);
	if (c->options != NULL) {
		(void)printf("\n%s", c->options);
	}
	(void)printf("\nSee coordctl(1).\n");
}
