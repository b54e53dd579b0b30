/*
 * guesses.c - the counters of this process's guesses.
 */
#include "common/guesses.h"

struct guesses process_guesses;
