/*
 * examples.c - an example for each command. tests/mount/tools/help_examples.sh runs each one as it
 * is printed, and fails for a command without one.
 */
#include "ctl/examples.h"

#include <stdio.h>
#include <string.h>

#include "include/coordfs/util.h"

/* A command that is also a group, such as "cron", comes before the commands of that group. */
static const struct example {
	const char *command;
	const char *purpose;
	const char *line; /* for a shell */
} examples[] = {
	{"lock run", "run make on one machine at a time", "coordctl lock run build -- make"},
	{"lock list", "see who holds which lock", "coordctl lock list"},
	{"lock acquire", "hold a lock across the steps of a CI job",
		"coordctl lock acquire --lease job-42 --ttl 30m --message 'release 4.2' deploy"},
	{"lock renew", "deploy only if the lease still holds the lock",
		"coordctl lock renew --lease job-42 deploy && ./deploy.sh"},
	{"lock release", "free the lock in the last step of a CI job",
		"coordctl lock release --lease job-42 deploy"},
	{"lock runs", "see whether today's jobs have run", "coordctl lock runs"},
	{"lock break", "free a lock whose holder hangs", "coordctl lock break deploy"},
	{"lock read", "print the address that the leader has published",
		"coordctl lock read leader"},
	{"lock write", "publish the leader's address",
		"coordctl lock run leader -- sh -c 'coordctl lock write n1:80 && exec my-server'"},

	{"queue push", "add two jobs", "coordctl queue push images cat.jpg dog.jpg"},
	{"queue pop", "take one message, and wait up to 10 seconds for it",
		"coordctl queue pop -w 10s images"},
	{"queue run", "resize four images at a time",
		"coordctl queue run -j 4 -I {} images -- resize {}"},
	{"queue list", "see how many jobs wait in each queue", "coordctl queue list"},
	{"queue workers", "see which machines work on a queue", "coordctl queue workers images"},
	{"queue peek", "look at the next five jobs", "coordctl queue peek -c 5 images"},
	{"queue dead", "see which jobs have failed for good, and why",
		"coordctl queue dead images"},
	{"queue delayed", "see which jobs wait for a retry", "coordctl queue delayed images"},
	{"queue show", "read the error of a job, by its id from 'queue dead'",
		"coordctl queue show images \"$id\""},
	{"queue wait", "wait up to an hour until all jobs are done",
		"coordctl queue wait -w 1h images"},
	{"queue requeue", "try all dead letters again", "coordctl queue requeue images"},
	{"queue remove", "cancel a job, by its id from 'queue peek'",
		"coordctl queue remove images \"$id\""},
	{"queue purge", "discard the dead letters", "coordctl queue purge --dead images"},
	{"queue skip", "go on after the status has reported lost messages",
		"coordctl queue skip jobs"},
	{"queue restore", "bring back a queue that was removed by mistake",
		"coordctl queue restore coordfs.backup images"},
	{"queue pause", "start no jobs during maintenance", "coordctl queue pause images"},
	{"queue resume", "start jobs again after maintenance", "coordctl queue resume images"},
	{"queue set", "try each job five times, with growing pauses",
		"coordctl queue set --max-deliveries 5 --backoff 10s images"},
	{"queue delete", "remove a queue that nobody needs", "coordctl queue delete images"},

	{"get", "print a setting", "coordctl get app/limit"},
	{"put", "change a setting for all machines", "coordctl put --replace app/limit 100"},
	{"ls", "list all keys below a directory", "coordctl ls -R app"},
	{"rm", "remove a setting", "coordctl rm app/limit"},
	{"apply", "deploy the settings in ./conf, all at once", "coordctl apply ./conf app"},
	{"history", "keep the changes of a directory for 30 days, and list them",
		"coordctl history --keep 30d app/ && coordctl history app/"},
	{"watch", "reload a service now, and after each change in a directory",
		"coordctl watch -c app/ -- systemctl reload app"},
	{"value run", "list a server in cache/web/ for as long as it runs",
		"coordctl value run web/n1 n1:80 -- my-server"},

	{"cron", "check a crontab, and then run its jobs",
		"coordctl cron --check shop.cron && coordctl cron shop.cron"},
	{"cron list", "see when each job runs next", "coordctl cron list"},
	{"cron log", "read the output of the job 'backup' of the crontab 'shop'",
		"coordctl cron log shop/backup"},
	{"cron run", "start the job 'backup' of the crontab 'shop'",
		"coordctl cron run shop/backup"},
	{"cron pause", "make no backups during maintenance", "coordctl cron pause shop/backup"},
	{"cron resume", "make backups again after maintenance", "coordctl cron resume shop/backup"},
	{"cron forget", "remove a job of a crontab that runs nowhere",
		"coordctl cron forget shop/backup"},

	{"status", "fail if the cluster has a problem", "coordctl status --check"},
	{"explain", "look up a problem that the status has named", "coordctl explain member_dead"},
	{"events", "follow the events, one JSON object a line", "coordctl --json events"},
	{"debug", "collect the facts for a bug report", "coordctl debug report.txt"},
	{"log-level", "let this node log every step", "coordctl log-level debug"},
	{"salvage", "go on when the status advises this, and the lost files cannot be put back",
		"coordctl salvage"},

	{"init", "start a cluster on the machine that others reach as n1",
		"coordctl init --address n1"},
	{"join", "add the machine n2, with a token from 'coordctl token' on n1",
		"coordctl join --address n2 n1:7101 \"$token\""},
	{"token", "let any number of workers join as clients",
		"coordctl token --client --name farm"},
	{"token list", "see what each token allows, and when it was last used",
		"coordctl token list"},
	{"token revoke", "end a token that has leaked", "coordctl token revoke farm"},
	{"leave", "retire the server on which you run this", "coordctl leave"},
	{"ca", "save the certificate for a proxy or for Prometheus", "coordctl ca >ca.pem"},

	{"members", "see whether all nodes are live", "coordctl members"},
	{"members list", "list the nodes for a script", "coordctl --json members list"},
	{"members add", "get the number for a node that you start without 'coordctl join'",
		"coordctl members add n4:7101"},
	{"members promote", "let the node n2 vote", "coordctl members promote n2"},
	{"members demote", "take the vote from a node that is far away",
		"coordctl members demote n2"},
	{"members move", "give node 2 a new address", "coordctl members move 2 n5:7101"},
	{"members remove", "remove a node whose machine is lost", "coordctl members remove n4"},
	{"clients", "list the clients whose host names begin with w", "coordctl clients 'w*'"},
	{"restart", "switch to the release that you have just installed", "coordctl restart"},
	{"secret rotate", "replace a secret that has leaked", "coordctl secret rotate"},
	{"backup", "save the data of the cluster", "coordctl backup coordfs.backup"},
	{"restore", "prepare a new cluster, which 'coordctl init' then starts",
		"coordctl restore coordfs.backup --dir /var/lib/coordfs --listen n1:7101"},
};

void examples_print(const char *name)
{
	const size_t len = strlen(name);

	for (size_t i = 0; i < ARRAY_SIZE(examples); i++) {
		const struct example *e = &examples[i];

		if (strncmp(e->command, name, len) == 0 &&
			(e->command[len] == '\0' || e->command[len] == ' ')) {
			(void)printf("\nExample: %s\n  %s\n", e->purpose, e->line);
			return;
		}
	}
}
