/*
 * plant.h - known bugs that can be switched on, to show that the checkers find them.
 *
 * Only a build with COORDFS_PLANT contains them; in any other, PLANTED() is constant 0. The
 * simulator sets bits of `coordfs_planted`; each of them must make a checker fail.
 */
#ifndef COORDFS_RAFT_PLANT_H
#define COORDFS_RAFT_PLANT_H

/* Bit numbers of coordfs_planted. */
enum raft_plant {
	PLANT_COMMIT_OLD_TERM,        /* entries of older terms are committed by counting */
	PLANT_VOTE_NOT_PERSISTED,     /* a restart forgets a vote */
	PLANT_ACK_BEFORE_DURABLE,     /* a follower acknowledges entries that are not durable */
	PLANT_LEADER_COUNTS_UNSYNCED, /* the leader counts its own unsynced entries */
	PLANT_ACK_BEYOND_MATCH,  /* a follower acknowledges entries that the leader may not have */
	PLANT_NO_READ_ROUND,     /* ReadIndex is answered without asking a majority */
	PLANT_CONFIG_NOT_UNDONE, /* a truncated configuration stays in force */
	PLANT_DOUBLE_VOTE,       /* a server votes more than once in a term */
	PLANT_CONFIG_EARLY,      /* membership changes before this term has a committed entry */
	PLANT_READ_TAKES_ROUND,  /* ReadIndex is confirmed by a round that began before it */
	PLANT_ONE_PER_ADDRESS, /* no stream to a sender at another member's address (contacts.c) */
};

#ifdef COORDFS_PLANT
extern unsigned coordfs_planted; /* defined by the simulator */
#define PLANTED(bug) ((coordfs_planted & (1u << (bug))) != 0)
#else
#define PLANTED(bug) 0
#endif

#endif
