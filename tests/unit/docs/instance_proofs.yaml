# Which test shows each field, option and section of docs/reference/template.md, and each reason.
# A unit test checks that the tests exist.
containers:
  - tests/unit/host/agent/test_decisions.py::test_running_needs_every_container
metadata:
  - tests/unit/cli/instances/test_rollout.py::test_restart_makes_another_template
initContainers:
  - tests/unit/host/agent/test_init_containers.py::test_each_waits_for_the_one_before
restartPolicy:
  - tests/unit/host/agent/test_life.py::test_restart_policies
identity:
  - tests/unit/host/agent/volumes/test_data_directories.py::test_its_name_has_no_generation
backoffLimit:
  - tests/unit/host/agent/test_tries.py::test_what_failed_is_tried_as_often_as_it_may
activeDeadlineSeconds:
  - tests/unit/host/agent/test_tries.py::test_what_takes_too_long_is_ended
terminationGracePeriodSeconds:
  - tests/unit/host/agent/test_life.py::test_removal_keeps_the_grace_period_and_forgets_everything
  - tests/unit/host/agent/probing/test_probes.py::test_a_probe_has_its_own_grace_period
fencing:
  - tests/unit/secrecy/placement/histories/test_fencing.py::test_a_workload_may_ask_to_run_on
network:
  - tests/integration/agent/test_containerd_network.py::test_instances_reach_each_other_by_address_and_the_node_by_its_published_port
uplink:
  - tests/integration/services/test_uplink.py
hostPID:
  - tests/unit/host/agent/machine/test_consent.py::test_the_machines_processes_are_the_operators_to_show
  - tests/integration/runtime/test_containerd_isolation.py::test_what_it_shares_of_the_machine
hostAliases:
  - tests/unit/host/agent/network/test_networks.py::test_names_that_its_template_gives_stay_when_neighbours_come
dnsConfig:
  - tests/unit/host/agent/plan/test_resolvers.py::test_what_a_template_wants_is_added_or_stands_alone
nfs:
  - tests/unit/host/agent/volumes/test_directories.py::test_what_an_nfs_server_has_is_where_the_operator_mounted_it
  - tests/integration/agent/test_nfs_silent.py
hostNetwork:
  - tests/unit/host/agent/test_decisions.py::test_limits_and_environment_of_the_spec
imagePullSecrets:
  - tests/integration/agent/test_containerd.py::test_an_instances_own_registry_login_is_its_own
volumes:
  - tests/unit/host/agent/volumes/test_directories.py::test_every_kind_of_volume
name:
  - tests/unit/host/runtime/containerd/test_spec.py::test_what_runs
imagePullPolicy:
  - tests/unit/host/agent/machine/test_allowed_images.py::test_the_build_of_the_next_template
image:
  - tests/unit/host/runtime/containerd/test_spec.py::test_what_runs
command:
  - tests/unit/host/runtime/containerd/test_spec.py::test_what_runs
args:
  - tests/unit/host/runtime/containerd/test_spec.py::test_what_runs
workingDir:
  - tests/unit/host/runtime/containerd/test_spec.py::test_what_runs
env:
  - tests/unit/host/agent/test_decisions.py::test_veils_own_variables_cannot_be_replaced
ports:
  - tests/unit/host/agent/network/test_networks.py::test_a_port_is_one_instances
readOnlyRootFilesystem:
  - tests/integration/runtime/test_containerd_isolation.py::test_read_only_root
volumeMounts:
  - tests/unit/host/agent/volumes/test_directories.py::test_a_container_can_have_a_part_of_a_volume
  - tests/unit/host/agent/volumes/test_directories.py::test_every_kind_of_volume
resources:
  - tests/unit/api/verbs/test_read_back.py::test_an_init_containers_resources_are_sealed_and_can_be_taken_away
startupProbe:
  - tests/unit/host/agent/probing/test_probes.py::test_a_startup_probe_holds_back_the_others
readinessProbe:
  - tests/unit/host/agent/probing/test_probes.py::test_ready_follows_the_readiness_probe_and_nothing_is_restarted
livenessProbe:
  - tests/unit/host/agent/probing/test_probes.py::test_a_failed_liveness_probe_stops_and_restarts_with_back_off
lifecycle:
  - tests/unit/host/agent/probing/test_after_start.py::test_it_has_not_started_before_and_the_next_container_waits
  - tests/unit/host/agent/probing/test_before_stop.py::test_what_is_done_takes_a_part_of_the_grace_period
exec:
  - tests/unit/host/agent/probing/test_probes.py::test_a_question_without_an_answer_in_time_is_a_failure
httpGet:
  - tests/integration/agent/test_probes.py::test_http
tcpSocket:
  - tests/integration/agent/test_probes.py::test_nobody_listens_or_speaks_something_else
grpc:
  - tests/integration/agent/test_probes.py::test_a_grpc_server_says_whether_it_serves
initialDelaySeconds:
  - tests/unit/host/agent/probing/test_probes.py::test_the_first_question_comes_after_the_initial_delay_and_then_every_period
periodSeconds:
  - tests/unit/host/agent/probing/test_probes.py::test_the_first_question_comes_after_the_initial_delay_and_then_every_period
timeoutSeconds:
  - tests/unit/host/agent/probing/test_probes.py::test_a_question_without_an_answer_in_time_is_a_failure
successThreshold:
  - tests/unit/host/agent/probing/test_probes.py::test_a_tally_counts_answers_in_a_row
failureThreshold:
  - tests/unit/host/agent/probing/test_probes.py::test_a_tally_counts_answers_in_a_row
claim:
  - tests/unit/host/agent/volumes/test_data_directories.py::test_the_next_replica_of_that_number_finds_what_the_last_one_left
emptyDir:
  - tests/unit/host/agent/volumes/test_directories.py::test_every_kind_of_volume
config:
  - tests/unit/host/agent/volumes/test_directories.py::test_every_kind_of_volume
secret:
  - tests/unit/model/manifest/validation/test_validate.py::test_a_secret_needs_a_sealed_template
hostPath:
  - tests/unit/host/agent/volumes/test_directories.py::test_a_path_that_the_node_does_not_allow
"--container":
  - tests/unit/host/agent/test_life.py::test_the_name_may_be_left_out_beside_init_containers
"--follow":
  - tests/unit/host/agent/logs/test_container_logs.py::test_a_follower_reads_the_last_words_of_a_run_and_goes_on_with_the_next
"--tail":
  - tests/unit/host/agent/logs/test_container_logs.py::test_the_last_lines
"--since":
  - tests/unit/host/agent/logs/test_container_logs.py::test_since_goes_by_line
"--timestamps":
  - tests/unit/host/agent/logs/test_container_logs.py::test_timestamps_are_the_times_of_arrival
"--previous":
  - tests/unit/host/agent/logs/test_container_logs.py::test_previous_is_the_run_before
phase:
  - tests/unit/host/agent/test_decisions.py::test_what_is_said
reason:
  - tests/unit/secrecy/placement/status/test_status_records.py::test_only_home_nodes_and_viewers_get_more_than_an_outline
message:
  - tests/unit/secrecy/placement/status/test_status_records.py::test_only_home_nodes_and_viewers_get_more_than_an_outline
ready:
  - tests/unit/host/agent/probing/test_probes.py::test_ready_follows_the_readiness_probe_and_nothing_is_restarted
restarts:
  - tests/unit/host/agent/test_life.py::test_a_crash_loop_has_the_kubelets_pauses
exitCode:
  - tests/unit/host/agent/test_life.py::test_restart_policies
startedAt:
  - tests/unit/host/agent/test_life.py::test_a_desired_instance_runs
observedAt:
  - tests/unit/host/agent/test_life.py::test_a_desired_instance_runs
node:
  - tests/unit/node/instances/test_reports.py::test_the_first_report_makes_the_instance_of_its_workload
peer:
  - tests/unit/node/instances/test_reports.py::test_the_first_report_makes_the_instance_of_its_workload
placement:
  - tests/unit/node/instances/test_reports.py::test_the_first_report_makes_the_instance_of_its_workload
ContainerCreating:
  - tests/unit/host/agent/test_decisions.py::test_what_is_said
PullingImage:
  - tests/unit/host/agent/test_decisions.py::test_what_is_said
ImagePullBackOff:
  - tests/unit/host/agent/test_life.py::test_an_image_that_is_missing_then_there
ImageNotAllowed:
  - tests/unit/host/agent/machine/test_allowed_images.py::test_an_image_that_the_registry_does_not_allow_never_starts
ImageNotSigned:
  - tests/unit/host/agent/machine/test_signed_images.py::test_an_image_starts_once_a_signer_of_the_cluster_has_signed_it
ImageRefusedByNode:
  - tests/unit/host/agent/machine/test_signed_images.py::test_a_node_that_alone_refuses_an_image_gives_the_replica_up
ImageNotVerified:
  - tests/unit/host/agent/machine/test_signed_images.py::test_a_registry_that_is_away_holds_up_only_what_was_never_verified
ImageListMissing:
  - tests/unit/host/agent/machine/test_allowed_images.py::test_nothing_starts_until_the_list_is_here
Initializing:
  - tests/unit/host/agent/test_init_containers.py::test_each_waits_for_the_one_before
NotStarted:
  - tests/unit/host/agent/probing/test_probes.py::test_a_startup_probe_holds_back_the_others
NodeLost:
  - tests/unit/features/task_pools/test_once.py::test_a_host_that_is_fenced_ends_it_for_good
NotReady:
  - tests/unit/host/agent/probing/test_probes.py::test_ready_follows_the_readiness_probe_and_nothing_is_restarted
Unhealthy:
  - tests/unit/host/agent/probing/test_probes.py::test_what_is_said_after_a_liveness_probe_failed
Restarting:
  - tests/unit/host/agent/test_decisions.py::test_what_is_said
CrashLoopBackOff:
  - tests/unit/host/agent/test_life.py::test_a_crash_loop_has_the_kubelets_pauses
ContainerError:
  - tests/unit/host/agent/test_life.py::test_a_container_that_cannot_start
VolumeUnavailable:
  - tests/unit/host/agent/volumes/test_directories.py::test_a_path_that_the_node_does_not_allow
RuntimeClassUnavailable:
  - tests/unit/host/agent/plan/test_runtime_classes.py::test_what_the_node_does_not_offer_is_said
HostForbidden:
  - tests/unit/host/agent/machine/test_consent.py::test_the_machines_processes_are_the_operators_to_show
DatasetRefused:
  - tests/unit/host/agent/test_datasets.py::test_each_change_of_the_image_is_refused_until_it_is_allowed_by_name
NetworkForbidden:
  - tests/unit/host/agent/machine/test_consent.py::test_strangers_have_what_the_operator_gives
NetworkUnavailable:
  - tests/unit/host/agent/network/test_networks.py::test_what_cannot_be_had_is_said
PortTaken:
  - tests/unit/host/agent/network/test_networks.py::test_a_port_is_one_instances
GpuUnavailable:
  - tests/unit/host/agent/machine/test_gpus.py::test_each_gpu_goes_to_one_container_also_after_a_restart
BackoffLimitExceeded:
  - tests/unit/host/agent/test_tries.py::test_what_failed_is_tried_as_often_as_it_may
PodFailurePolicy:
  - tests/unit/host/agent/test_tries.py::test_some_failures_are_final_and_others_do_not_count
DeadlineExceeded:
  - tests/unit/host/agent/test_tries.py::test_what_takes_too_long_is_ended
Evicted:
  - tests/unit/host/agent/machine/test_evictions.py::test_who_holds_too_much_is_ended_and_begins_anew
DiskPressure:
  - tests/unit/host/agent/machine/test_pressure.py::test_a_full_disk_is_no_fault_of_the_container
  - tests/integration/agent/test_full_disk.py
ObjectMissing:
  - tests/unit/host/agent/volumes/test_data_directories.py::test_what_names_something_that_is_not_there_waits
WaitingForClaim:
  - tests/unit/host/agent/volumes/test_data_directories.py::test_a_named_claim_is_the_namespaces_own_and_waited_for
WaitingForCoordinator:
  - tests/unit/host/agent/test_waiting.py::test_after_a_power_cut_nothing_is_started_before_it_may
Error:
  - tests/unit/host/agent/test_decisions.py::test_what_is_said
ContainerLost:
  - tests/unit/host/agent/test_life.py::test_a_job_whose_container_vanished_is_not_run_twice
Completed:
  - tests/unit/host/agent/test_life.py::test_restart_policies
InvalidTemplate:
  - tests/unit/host/agent/test_life.py::test_a_template_that_cannot_be_run_harms_nobody_else
RuntimeUnavailable:
  - tests/unit/host/agent/test_life.py::test_the_runtime_goes_away_and_comes_back
Template:
  - tests/integration/runtime/test_docker_network.py
  - tests/unit/host/agent/probing/test_probes.py::test_what_cannot_be_asked_is_no_failure
Sidecars:
  - tests/unit/host/agent/test_sidecars.py::test_each_starts_before_the_next_begins
  - tests/unit/host/agent/test_sidecars.py::test_they_end_last_in_what_is_left_of_the_time
  - tests/unit/host/agent/test_sidecars.py::test_work_is_over_when_all_but_them_have_ended
Logs:
  - tests/unit/host/agent/logs/test_container_logs.py::test_rotated_files_are_read_as_one
Disk:
  - tests/unit/host/agent/machine/test_evictions.py::test_who_holds_too_much_is_ended_and_begins_anew
  - tests/unit/host/agent/machine/test_evictions.py::test_volumes_count_for_the_instance
  - tests/unit/host/agent/machine/test_evictions.py::test_a_volume_has_a_limit_of_its_own
  - tests/unit/host/agent/machine/test_capacity.py::test_what_else_is_on_the_disk_is_not_free
  - tests/unit/host/agent/machine/test_evictions.py::test_the_disk_runs_short
GPUs:
  - tests/unit/host/agent/machine/test_gpus.py::test_each_gpu_goes_to_one_container_also_after_a_restart
  - tests/unit/host/agent/machine/test_gpus.py::test_a_gpu_that_another_program_computes_on_is_not_given
Images:
  - tests/integration/runtime/test_registry_pull.py::test_a_token_for_a_login
  - tests/integration/runtime/test_registry_pull.py::test_an_image_of_one_callers_login_is_no_others
  - tests/unit/host/agent/machine/test_image_gc.py::test_the_longest_unused_go_until_there_is_room
  - tests/unit/host/agent/machine/test_allowed_images.py
Commands:
  - tests/integration/runtime/test_exec_sessions.py
  - tests/unit/node/peers/test_execs.py
Events:
  - tests/unit/node/instances/test_events.py
