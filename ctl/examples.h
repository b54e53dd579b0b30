/*
 * examples.h - the example with which the help of each command ends.
 */
#ifndef COORDFS_CTL_EXAMPLES_H
#define COORDFS_CTL_EXAMPLES_H

/* Print the example of a command. A group, such as "queue", has that of its first command. */
void examples_print(const char *name);

#endif
