sim_operations = custom_target('sim_operations', output: 'operations.gen.h', depfile: 'operations.d',
  command: [find_program('operations.py'), '@OUTPUT@', '@DEPFILE@'])

# The simulator runs the core of the product on virtual time.
sim_sources = files(
  'addresses.c',
  'bandwidth.c',
  'bankers.c',
  'chaos.c',
  'chunkfile.c',
  'clients.c',
  'cluster.c',
  'comparisons.c',
  'disk.c',
  'ephemeral.c',
  'erasures.c',
  'families.c',
  'heal.c',
  'historians.c',
  'holds.c',
  'jobs.c',
  'jobs_batches.c',
  'jobs_check.c',
  'jobs_confirms.c',
  'jobs_fates.c',
  'jobs_losses.c',
  'jobs_order.c',
  'jobs_roaming.c',
  'jobs_schedule.c',
  'lease_holders.c',
  'links.c',
  'main.c',
  'makers.c',
  'minds.c',
  'mix.c',
  'model.c',
  'model_deadlock.c',
  'moments.c',
  'mounts.c',
  'net.c',
  'operations.c',
  'owner_minds.c',
  'owners.c',
  'plants.c',
  'profile.c',
  'reads.c',
  'refusals.c',
  'restarts.c',
  'restorers.c',
  'rules.c',
  'scenario.c',
  'snapfile.c',
  'store.c',
  'takeovers.c',
  'tour_locks.c',
  'tour_node.c',
  'tour_queues.c',
  'tour_values.c',
  'tours.c',
  'values.c',
  'values_check.c',
  'wall_clocks.c',
  'watch.c',
  'world.c',
) + io_lanes + lock_model + history_model + journal_model + invariants_sources + [sim_operations]
sim_speed = ['optimization=2']

sim = executable('sim', sim_sources,
  include_directories: inc, dependencies: core_deps, override_options: sim_speed,
  c_args: strict_args, link_with: lib_core)

# The same on a second core, in which it can switch on planted bugs that its checks must find. Only a release needs
# that, so the test names the program by its path: meson would otherwise build it with all others.
if get_option('b_sanitize') == 'none'
  sim_planted = executable('sim_planted', sim_sources, core_sources,
    include_directories: inc, dependencies: core_deps, override_options: sim_speed,
    c_args: strict_args + ['-DCOORDFS_PLANT'], link_with: lib_wire, build_by_default: false)
  test('sim_planted', find_program('env'), args: [sim_planted.full_path(), '--planted'], suite: ['sim', 'planted'],
    timeout: 1800, workdir: meson.current_source_dir() / 'scenarios')
endif

sim_scenarios = files(
  'scenarios/all_restart.txt',
  'scenarios/away_while_all_change.txt',
  'scenarios/change_replaced_by_another.txt',
  'scenarios/change_undone.txt',
  'scenarios/clean_stop.txt',
  'scenarios/delegation_asked_without_waiting.txt',
  'scenarios/delegation_failover_during_return.txt',
  'scenarios/delegation_paused_past_the_lease.txt',
  'scenarios/delegation_recall_crosses_acquire.txt',
  'scenarios/delegation_recall_crosses_release.txt',
  'scenarios/delegation_restart_within_ttl.txt',
  'scenarios/delegation_session_ends_with_queue.txt',
  'scenarios/delegation_snapshot_during_recall.txt',
  'scenarios/delegation_timeout_before_the_return.txt',
  'scenarios/failed_sync_of_the_leader.txt',
  'scenarios/figure8.txt',
  'scenarios/handoff_for_an_earlier_wait.txt',
  'scenarios/handoff_overtakes_release.txt',
  'scenarios/handoff_overtakes_release_election.txt',
  'scenarios/inherited_commands.txt',
  'scenarios/inherited_session_end.txt',
  'scenarios/interrupt_crosses_grant.txt',
  'scenarios/lease_cut_off_holder.txt',
  'scenarios/lease_delayed_answer.txt',
  'scenarios/lease_paused_holder.txt',
  'scenarios/lease_paused_leader.txt',
  'scenarios/lease_ran_out_holder.txt',
  'scenarios/lease_survives_a_short_cut.txt',
  'scenarios/ranges.txt',
  'scenarios/ranges_give_up_crosses_grant.txt',
  'scenarios/replacement_leads_at_an_old_address.txt',
  'scenarios/resent_command.txt',
  'scenarios/restart_after_ttl.txt',
  'scenarios/resume_within_ttl.txt',
  'scenarios/set_back_and_a_snapshot.txt',
  'scenarios/set_back_and_all_restart.txt',
  'scenarios/set_back_under_a_leader.txt',
  'scenarios/slow_disk_of_the_leader.txt',
  'scenarios/slow_link_follower.txt',
  'scenarios/slow_link_leader.txt',
  'scenarios/slow_link_snapshot.txt',
  'scenarios/snapshot_before_its_term.txt',
  'scenarios/snapshot_while_waiting.txt',
  'scenarios/stop_without_a_goodbye.txt',
  'scenarios/takeover_after_a_handoff.txt')

# Each seed draws its own profile and mix of features. These few only find bugs that show often. After a change
# of the core, run thousands by hand, also with the profile for the changed part: sim --seeds 1000-9000 --jobs 2
test('sim_scenarios', sim, args: ['--scenario', sim_scenarios], suite: 'sim', timeout: 120)
test('sim_mix', sim, args: ['--check-mix'], suite: 'sim', timeout: 120)
test('sim_replay', sim, args: ['--seeds', '1-10', '--twice'], suite: 'sim', timeout: 300)
test('sim_seeds', sim, args: ['--seeds', '11-25', '--jobs', '2'], suite: 'sim', timeout: 300) # also with sanitizers
# These seeds must also call every operation of include/coordfs/: see operations.h.
# Checks C8.
test('sim', sim, args: ['--seeds', '26-200', '--jobs', '2', '--every-operation'], suite: 'sim', timeout: 900)
test('sim_tokens', sim, args: ['--with', 'mounts,rules,new-tokens,cluster-leases', '--seconds', '10', '--seeds', '1-8'], suite: 'sim', timeout: 300)
test('sim_uploads', sim, args: ['--with', 'mounts,queues,values,store', '--seconds', '10', '--seeds', '1-8'], suite: 'sim', timeout: 300)
test('sim_losses', sim, args: ['--with', 'queues,losses', '--seconds', '10', '--seeds', '35-46'], suite: 'sim', timeout: 300)
# Checks V28, V34, V35.
test('sim_history', sim, args: ['--with', 'mounts,takeovers,history', '--seconds', '10', '--seeds', '1-8'], suite: 'sim', timeout: 300)
# Checks V37, V38, V39, V40.
test('sim_commits', sim, args: ['--with', 'mounts,takeovers,store,history,commits', '--seconds', '10', '--seeds', '1-6'], suite: 'sim', timeout: 300)

# Runs that have once failed: the seed, the profile and the features. They stay the same when mix.c changes.
foreach name, run : {
  'losses_33': ['33', '--plain', 'mounts,takeovers,queues,values,losses'], # a member needs a snapshot while no copy is left
  'losses_326': ['326', '--plain', 'mounts,queues,values,new-options,kills,losses'], # a member needs a snapshot while no copy is left
  'losses_456': ['456', '--leases', 'mounts,queues,values,store,new-options,moments,makers,losses'], # a member needs a snapshot while no copy is left
  'losses_busy_member': ['934', '--sessions', 'mounts,takeovers,queues,values,moments,losses'], # it goes on applying while it asks stalled nodes
  'losses_doubts': ['712', '--timeouts', 'takeovers,queues,kills,losses'], # of a salvage differ from the state that the node had before its start
  'losses_gone_member': ['9', '--members', 'takeovers,queues,values,new-options,drift,losses'], # the nodes are stalled, and cannot remove it
  'losses_long_pause': ['1231', '--plain', 'mounts,queues,values,drift,moments,losses'], # the error of a late answer's time includes the drift
  'losses_lost_write': ['1168', '--sessions', 'mounts,queues,values,moments,losses'], # makes an acknowledged job fail
  'losses_old_entries': ['513', '--plain', 'mounts,queues,values,new-options,drift,moments,losses'], # are still on the disk when a snapshot begins
  'losses_removed_by_id': ['264', '--slots', 'mounts,queues,moments,losses'], # a salvage must find the readable message before it guesses a lost one
  'losses_seen_dead': ['75', '--plain', 'mounts,queues,losses'], # the checker sees a job only among the dead letters
  'losses_skip_waits': ['389', '--leases', 'queues,values,store,new-options,kills,losses'], # for a salvage
  'losses_slow_disk': ['231', '--values', 'queues,values,drift,makers,losses'], # it delays a search of the log
  'losses_unknown_learner': ['176', '--ordered', 'mounts,queues,moments,losses'], # a member that is behind must answer one that has joined since
  'losses_unknown_leader': ['780', '--members', 'queues,drift,moments,kills,losses'], # a new member must answer a leader that is not in its configuration
  'deposed_leader': ['70986', '--plain', 'mounts,queues,store,backlog,new-options,drift,moments,kills,damage,rules,ephemeral,cluster-leases'], # it needs a snapshot, though its log is long enough
  'waiting_pushes': ['916', '--sessions', 'mounts,queues,values,backlog,moments,damage'], # behind delayed jobs in a full queue
  'early_stamp': ['3813', '--short-leaders', 'mounts,queues,store,backlog,drift,moments,kills,damage'], # a leader's own command from before it knew the time
  'left_alone': ['700006', '--members', 'takeovers,queues,new-options,cluster-leases,roaming,restores'], # with a wrong clock, before it knew the time
  'late_frames': ['4749', '--plain', 'mounts,takeovers,store,new-options,moments,kills'], # on a link that was slow until the faults stopped
  'endless_snapshots': ['810887', '--members', 'mounts,takeovers,values,backlog,drift,makers,damage,rules,ephemeral,cluster-leases,roaming,batches,history'], # each made the next one due
  'stored_in_a_snapshot': ['811171', '--timeouts', 'queues,values,drift,fates,rules,ephemeral,roaming,batches,tours,commits'], # by a leader whose log is slow
  'prefetched_at_a_lost_write': ['911731', '--sessions', 'mounts,queues,values,store,new-options,moments,kills,slow-grants,ephemeral,cluster-leases,batches'], # that job fails too
}
  test('sim_' + name, sim, args: ['--seed', run[0], run[1], '--exact', '--with', run[2]], suite: 'sim', timeout: 300)
endforeach
