# Which test shows each field, option, reason and section of docs/reference/instance.md. A unit test checks that the tests exist.
containers:
  - test_decisions.py::test_running_needs_every_container
metadata:
  - test_rollout.py::test_restart_makes_another_template
initContainers:
  - test_init_containers.py::test_each_waits_for_the_one_before
restartPolicy:
  - test_life.py::test_restart_policies
identity:
  - test_data_directories.py::test_its_name_has_no_generation
backoffLimit:
  - test_tries.py::test_what_failed_is_tried_as_often_as_it_may
activeDeadlineSeconds:
  - test_tries.py::test_what_takes_too_long_is_ended
terminationGracePeriodSeconds:
  - test_life.py::test_removal_keeps_the_grace_period_and_forgets_everything
  - test_probes.py::test_a_probe_has_its_own_grace_period
fencing:
  - test_fencing.py::test_a_workload_may_ask_to_run_on
network:
  - test_containerd_network.py::test_instances_reach_each_other_by_address_and_the_node_by_its_published_port
hostPID:
  - test_consent.py::test_the_machines_processes_are_the_operators_to_show
  - test_containerd_isolation.py::test_what_it_shares_of_the_machine
hostAliases:
  - test_networks.py::test_names_that_its_template_gives_stay_when_neighbours_come
dnsConfig:
  - test_resolvers.py::test_what_a_template_wants_is_added_or_stands_alone
nfs:
  - test_directories.py::test_what_an_nfs_server_has_is_where_the_operator_mounted_it
  - test_nfs_silent.py
hostNetwork:
  - test_decisions.py::test_limits_and_environment_of_the_spec
imagePullSecrets:
  - test_containerd.py::test_an_instances_own_registry_login_is_its_own
volumes:
  - test_directories.py::test_every_kind_of_volume
name:
  - test_spec.py::test_what_runs
imagePullPolicy:
  - test_allowed_images.py::test_the_build_of_the_next_template
image:
  - test_spec.py::test_what_runs
command:
  - test_spec.py::test_what_runs
args:
  - test_spec.py::test_what_runs
workingDir:
  - test_spec.py::test_what_runs
env:
  - test_decisions.py::test_veils_own_variables_cannot_be_replaced
ports:
  - test_networks.py::test_a_port_is_one_instances
readOnlyRootFilesystem:
  - test_containerd_isolation.py::test_read_only_root
volumeMounts:
  - test_directories.py::test_a_container_can_have_a_part_of_a_volume
  - test_directories.py::test_every_kind_of_volume
resources:
  - test_validate.py::test_an_init_container_has_no_resources_of_its_own
startupProbe:
  - test_probes.py::test_a_startup_probe_holds_back_the_others
readinessProbe:
  - test_probes.py::test_ready_follows_the_readiness_probe_and_nothing_is_restarted
livenessProbe:
  - test_probes.py::test_a_failed_liveness_probe_stops_and_restarts_with_back_off
lifecycle:
  - test_after_start.py::test_it_has_not_started_before_and_the_next_container_waits
  - test_before_stop.py::test_what_is_done_takes_a_part_of_the_grace_period
exec:
  - test_probes.py::test_a_question_without_an_answer_in_time_is_a_failure
httpGet:
  - test_probes.py::test_http
tcpSocket:
  - test_probes.py::test_nobody_listens_or_speaks_something_else
grpc:
  - test_probes.py::test_a_grpc_server_says_whether_it_serves
initialDelaySeconds:
  - test_probes.py::test_the_first_question_comes_after_the_initial_delay_and_then_every_period
periodSeconds:
  - test_probes.py::test_the_first_question_comes_after_the_initial_delay_and_then_every_period
timeoutSeconds:
  - test_probes.py::test_a_question_without_an_answer_in_time_is_a_failure
successThreshold:
  - test_probes.py::test_a_tally_counts_answers_in_a_row
failureThreshold:
  - test_probes.py::test_a_tally_counts_answers_in_a_row
claim:
  - test_data_directories.py::test_the_next_replica_of_that_number_finds_what_the_last_one_left
emptyDir:
  - test_directories.py::test_every_kind_of_volume
config:
  - test_directories.py::test_every_kind_of_volume
secret:
  - test_validate.py::test_a_secret_needs_a_sealed_template
hostPath:
  - test_directories.py::test_a_path_that_the_node_does_not_allow
"--container":
  - test_life.py::test_the_name_may_be_left_out_beside_init_containers
"--follow":
  - test_container_logs.py::test_a_follower_reads_the_last_words_of_a_run_and_goes_on_with_the_next
"--tail":
  - test_container_logs.py::test_the_last_lines
"--since":
  - test_container_logs.py::test_since_goes_by_line
"--timestamps":
  - test_container_logs.py::test_timestamps_are_the_times_of_arrival
"--previous":
  - test_container_logs.py::test_previous_is_the_run_before
phase:
  - test_decisions.py::test_what_is_said
reason:
  - test_life.py::test_a_template_of_others_is_not_quoted
message:
  - test_life.py::test_a_template_of_others_is_not_quoted
ready:
  - test_probes.py::test_ready_follows_the_readiness_probe_and_nothing_is_restarted
restarts:
  - test_life.py::test_a_crash_loop_has_the_kubelets_pauses
exitCode:
  - test_life.py::test_restart_policies
startedAt:
  - test_life.py::test_a_desired_instance_runs
observedAt:
  - test_life.py::test_a_desired_instance_runs
node:
  - test_reports.py::test_the_first_report_makes_the_instance_of_its_workload
peer:
  - test_reports.py::test_the_first_report_makes_the_instance_of_its_workload
placement:
  - test_reports.py::test_the_first_report_makes_the_instance_of_its_workload
ContainerCreating:
  - test_decisions.py::test_what_is_said
PullingImage:
  - test_decisions.py::test_what_is_said
ImagePullBackOff:
  - test_life.py::test_an_image_that_is_missing_then_there
ImageNotAllowed:
  - test_allowed_images.py::test_an_image_that_the_registry_does_not_allow_never_starts
ImageListMissing:
  - test_allowed_images.py::test_nothing_starts_until_the_list_is_here
Initializing:
  - test_init_containers.py::test_each_waits_for_the_one_before
NotStarted:
  - test_probes.py::test_a_startup_probe_holds_back_the_others
NotReady:
  - test_probes.py::test_ready_follows_the_readiness_probe_and_nothing_is_restarted
Unhealthy:
  - test_probes.py::test_what_is_said_after_a_liveness_probe_failed
Restarting:
  - test_decisions.py::test_what_is_said
CrashLoopBackOff:
  - test_life.py::test_a_crash_loop_has_the_kubelets_pauses
ContainerError:
  - test_life.py::test_a_container_that_cannot_start
VolumeUnavailable:
  - test_directories.py::test_a_path_that_the_node_does_not_allow
RuntimeClassUnavailable:
  - test_runtime_classes.py::test_what_the_node_does_not_offer_is_said
HostForbidden:
  - test_consent.py::test_the_machines_processes_are_the_operators_to_show
NetworkForbidden:
  - test_consent.py::test_strangers_have_what_the_operator_gives
NetworkUnavailable:
  - test_networks.py::test_what_cannot_be_had_is_said
PortTaken:
  - test_networks.py::test_a_port_is_one_instances
GpuUnavailable:
  - test_gpus.py::test_what_cannot_be_had_is_said
BackoffLimitExceeded:
  - test_tries.py::test_what_failed_is_tried_as_often_as_it_may
PodFailurePolicy:
  - test_tries.py::test_some_failures_are_final_and_others_do_not_count
DeadlineExceeded:
  - test_tries.py::test_what_takes_too_long_is_ended
Evicted:
  - test_evictions.py::test_who_holds_too_much_is_ended_and_begins_anew
DiskPressure:
  - test_pressure.py::test_a_full_disk_is_no_fault_of_the_container
  - test_full_disk.py
ObjectMissing:
  - test_data_directories.py::test_what_names_something_that_is_not_there_waits
WaitingForClaim:
  - test_data_directories.py::test_a_named_claim_is_the_namespaces_own_and_waited_for
WaitingForCoordinator:
  - test_waiting.py::test_after_a_power_cut_nothing_is_started_before_it_may
Error:
  - test_decisions.py::test_what_is_said
ContainerLost:
  - test_life.py::test_a_job_whose_container_vanished_is_not_run_twice
Completed:
  - test_life.py::test_restart_policies
InvalidTemplate:
  - test_life.py::test_a_template_that_cannot_be_run_harms_nobody_else
RuntimeUnavailable:
  - test_life.py::test_the_runtime_goes_away_and_comes_back
Template:
  - test_docker_network.py
  - test_probes.py::test_what_cannot_be_asked_is_no_failure
Sidecars:
  - test_sidecars.py::test_each_starts_before_the_next_begins
  - test_sidecars.py::test_they_end_last_in_what_is_left_of_the_time
  - test_sidecars.py::test_work_is_over_when_all_but_them_have_ended
Logs:
  - test_container_logs.py::test_rotated_files_are_read_as_one
Disk:
  - test_evictions.py::test_who_holds_too_much_is_ended_and_begins_anew
  - test_evictions.py::test_volumes_count_for_the_instance
  - test_evictions.py::test_a_volume_has_a_limit_of_its_own
  - test_capacity.py::test_what_else_is_on_the_disk_is_not_free
  - test_evictions.py::test_the_disk_runs_short
GPUs:
  - test_gpus.py::test_each_gpu_goes_to_one_container_also_after_a_restart
  - test_gpus.py::test_a_gpu_that_somebody_else_computes_on_is_not_ours_to_give
Images:
  - test_registry_pull.py::test_a_token_for_a_login
  - test_registry_pull.py::test_an_image_of_one_callers_login_is_no_others
  - test_image_gc.py::test_the_longest_unused_go_until_there_is_room
  - test_allowed_images.py
Commands:
  - test_exec_sessions.py
  - test_execs.py
Events:
  - test_events.py
