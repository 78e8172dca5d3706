# Which test shows each row of docs/concepts/your-machine.md. A unit test checks that rows and tests exist.
The kernel:
  - tests/integration/runtime/test_gvisor.py::test_a_container_has_a_kernel_of_its_own
  - tests/unit/host/agent/plan/test_runtime_classes.py::test_a_higher_floor_counts_for_what_runs_but_no_job_runs_twice
Root inside:
  - tests/integration/runtime/test_containerd_isolation.py::test_root_is_nobody_outside
Root's rights (capabilities):
  - tests/integration/runtime/test_containerd_isolation.py::test_privileges_are_dropped
All rights at once (`privileged`):
  - tests/unit/model/manifest/validation/test_validate.py::test_no_container_is_privileged
More rights by setuid programs:
  - tests/integration/runtime/test_containerd_isolation.py::test_privileges_are_dropped
System calls:
  - tests/unit/host/runtime/containerd/test_spec.py::test_dangerous_calls_are_not_allowed
  - tests/unit/host/runtime/containerd/test_spec.py::test_families_of_sockets
AppArmor:
  - tests/unit/host/runtime/containerd/isolation/test_apparmor.py::test_the_node_loads_its_own
  - tests/unit/host/runtime/containerd/isolation/test_apparmor.py::test_containers_get_it
  - tests/unit/host/runtime/containerd/isolation/test_apparmor.py::test_the_one_that_is_loaded
"The kernel's settings (`/proc/sys`, `/sys`)":
  - tests/integration/runtime/test_containerd_isolation.py::test_what_is_refused
The machine's files:
  - tests/unit/host/agent/volumes/test_directories.py::test_a_path_that_the_node_does_not_allow
The machine's processes and their shared memory:
  - tests/unit/host/agent/machine/test_consent.py::test_the_machines_processes_are_the_operators_to_show
  - tests/integration/runtime/test_containerd_isolation.py::test_what_it_shares_of_the_machine
The machine's network and ports:
  - tests/unit/host/agent/machine/test_consent.py::test_strangers_have_what_the_operator_gives
Network destinations:
  - tests/integration/agent/test_isolation.py::test_an_instance_reaches_its_namespace_and_the_internet_and_nothing_else
Devices:
  - tests/integration/runtime/guests/test_gpus.py::test_a_container_has_its_gpu_with_the_driver_and_no_other
  - tests/integration/runtime/test_containerd_isolation.py::test_what_is_refused
Memory:
  - tests/integration/runtime/guests/test_guest_view.py::test_the_owners_containers_run_out_of_their_own_memory
  - tests/integration/runtime/test_containerd_isolation.py::test_limits_are_the_kernels
  - tests/integration/runtime/test_containerd_isolation.py::test_all_containers_together_leave_something_to_the_machine
Swap:
  - tests/unit/host/runtime/machine/test_cgroups.py::test_containers_that_run_already_lose_their_swap
Processor:
  - tests/integration/runtime/test_containerd_isolation.py::test_limits_are_the_kernels
  - tests/unit/host/runtime/containerd/test_spec.py::test_who_names_no_processor_has_what_others_leave
  - tests/unit/node/test_runtimes.py::test_who_gives_a_part_of_the_processors_keeps_the_others
  - tests/unit/node/test_runtimes.py::test_containers_weigh_what_was_promised_to_them
Processes:
  - tests/unit/node/test_runtimes.py::test_containers_leave_threads_to_the_machine
  - tests/integration/runtime/test_containerd_isolation.py::test_a_fork_bomb_stays_inside
  - tests/integration/runtime/test_containerd_isolation.py::test_all_containers_together_leave_something_to_the_machine
Disk:
  - tests/unit/host/agent/machine/test_evictions.py::test_who_holds_too_much_is_ended_and_begins_anew
Empty files:
  - tests/integration/runtime/test_unpacked_size.py::test_empty_files_count_as_written
Its image:
  - tests/integration/runtime/test_unpacked_size.py::test_an_image_that_grows_too_large_is_given_up_and_leaves_nothing
  - tests/unit/host/agent/machine/test_evictions.py::test_who_brought_a_large_image_goes_before_who_wrote_less
Output:
  - tests/unit/host/agent/logs/test_container_logs.py::test_a_writer_goes_on_through_rotations_and_five_files_are_kept
  - tests/unit/host/agent/logs/test_container_logs.py::test_a_flood_leaves_its_end_alone
Open files:
  - tests/integration/runtime/test_containerd_isolation.py::test_where_the_daemon_may_open_very_many_files_containers_may_not
Core dumps:
  - tests/integration/runtime/test_containerd_isolation.py::test_the_memory_killer_takes_containers_first
Time to stop:
  - tests/unit/host/agent/test_grace.py::test_a_deleted_instance_runs_on_no_longer_than_the_operator_allows
  - tests/integration/agent/test_evicted_at_once.py::test_a_program_that_ignores_its_signal_ends_when_it_is_evicted
Number of instances:
  - tests/unit/host/agent/machine/test_capacity.py::test_no_more_promises_than_instances_may_be_here
When the machine's memory runs out:
  - tests/integration/runtime/test_containerd_isolation.py::test_the_memory_killer_takes_containers_first
  - tests/unit/host/runtime/containerd/test_spec.py::test_who_stays_within_its_memory_is_ended_after_who_was_given_none
"Memory and load (`/proc/meminfo`, `/proc/loadavg`, `/proc/stat`)":
  - tests/integration/runtime/guests/test_guest_view.py::test_nothing_that_a_guest_reads_follows_the_machines_load
  - tests/integration/runtime/test_containerd_disclosure.py::test_memory_load_and_processors_are_its_own
"The system call `sysinfo` (glibc's `sysconf`, busybox's `free` and `uptime`)":
  - tests/integration/runtime/guests/test_answerer.py::test_no_answer_is_written_after_its_call_under_a_timer
  - tests/integration/runtime/test_containerd_disclosure.py::test_sysinfo_is_the_kernels
"Processors (`/proc/cpuinfo`, `OMP_NUM_THREADS`, GNU's `nproc`, Python's `os.cpu_count`)":
  - tests/integration/runtime/guests/test_sizes.py::test_a_program_finds_its_size
"The system call `sched_getaffinity` (busybox's `nproc`, Go's `NumCPU`, a JVM without a CPU limit)":
  - tests/integration/runtime/guests/test_guest_view.py::test_a_guest_keeps_what_programs_need
  - tests/integration/runtime/guests/test_guest_view.py::test_a_container_can_pin_threads
"The rest of `/proc`":
  - tests/integration/runtime/guests/test_guest_view.py::test_nothing_that_a_guest_reads_follows_the_machines_load
  - tests/integration/runtime/test_containerd_disclosure.py::test_the_owners_monitor_reads_the_machine
"`/sys`":
  - tests/integration/runtime/guests/test_guest_view.py::test_a_guest_keeps_what_programs_need
  - tests/unit/host/runtime/containerd/isolation/test_guest_files.py
"Disk (`df`)":
  - tests/integration/agent/volumes/test_guest_disk.py::test_no_mount_of_a_guest_moves_with_the_hosts_disk
"`resourceFieldRef` without a limit":
  - tests/unit/host/agent/plan/test_addresses.py::test_a_guest_without_limits_is_told_the_share
"With `hostPID`":
  - tests/integration/runtime/test_containerd_disclosure.py::test_with_the_machines_processes_it_has_the_machines_memory
"A node without a share":
  - tests/integration/runtime/guests/test_guest_view.py::test_the_limits_follow_the_share_and_spare_guests_that_are_leaving
"The runtimes `docker` and `process`, a Kubernetes member, Linux before 5.9":
  - tests/unit/cli/diagnosis/test_doctor_runtime.py::test_a_runtime_that_shows_guests_the_machine_is_named
"Linux before 5.19, a node in a sandbox that traps system calls, another program in runc's place":
  - tests/unit/cli/diagnosis/test_doctor_runtime.py::test_answers_need_a_kernel_that_holds_the_caller
  - tests/integration/runtime/guests/test_answerer.py::test_no_call_is_trapped_for_the_owner_or_where_no_caller_can_be_held
"A container that an older release started":
  - tests/integration/runtime/guests/test_answerer.py::test_the_kernel_answers_a_container_of_0_9_until_it_restarts
"gVisor, virtual machines":
  - tests/unit/cli/diagnosis/test_doctor_runtime.py::test_a_runtime_that_shows_guests_the_machine_is_named
"Timing":
  - tests/integration/runtime/guests/test_guest_view.py::test_what_stays_visible
"Fixed facts":
  - tests/integration/runtime/guests/test_guest_view.py::test_what_stays_visible
"Counters that no mount can cover":
  - tests/integration/runtime/guests/test_guest_view.py::test_what_stays_visible
Disk and network speed:
  - tests/unit/host/runtime/containerd/test_spec.py::test_nothing_limits_how_fast_it_reads_and_writes
