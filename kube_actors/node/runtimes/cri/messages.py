"""The subset of CRI v1 protobuf messages used here, with field numbers from api.proto.

Protobuf does not transmit names, so one definition can serve for several CRI messages. ``Word``
serves for any message of which only a string in field 1 matters, ``Number`` likewise for an
integer, and a repeated ``Pair`` for a map.
"""

from kube_actors.net.grpc import messages_of

_TABLE = """
package cri
message Word
  text 1 string
message Number
  value 1 int64
message Pair
  key 1 string
  value 2 string
message Variable
  key 1 string
  value 2 bytes
message Version
  runtime_name 2 string
  runtime_version 3 string
message StatusRequest
  verbose 1 bool
message RuntimeCondition
  type 1 string
  status 2 bool
  reason 3 string
  text 4 string
message RuntimeStatus
  conditions 1 RuntimeCondition repeated
message StatusResponse
  status 1 RuntimeStatus
  info 2 Pair repeated
message RuntimeConfig
  linux 1 Number
message PortMapping
  protocol 1 int32
  container_port 2 int32
  host_port 3 int32
  host_ip 4 string
message Mount
  container_path 1 string
  host_path 2 string
  readonly 3 bool
  propagation 5 int32
message Namespaces
  network 1 int32
  pid 2 int32
  ipc 3 int32
  target_id 4 string
message SandboxSecurity
  namespace_options 1 Namespaces
  privileged 6 bool
message LinuxSandbox
  cgroup_parent 1 string
  security_context 2 SandboxSecurity
  sysctls 3 Pair repeated
message SandboxMetadata
  name 1 string
  uid 2 string
  namespace 3 string
  attempt 4 uint32
message SandboxConfig
  metadata 1 SandboxMetadata
  hostname 2 string
  log_directory 3 string
  port_mappings 5 PortMapping repeated
  labels 6 Pair repeated
  annotations 7 Pair repeated
  linux 8 LinuxSandbox
message RunSandbox
  config 1 SandboxConfig
  runtime_handler 2 string
message SandboxStatus
  network 5 Word
message AskSandbox
  id 1 string
  verbose 2 bool
message AboutSandbox
  status 1 SandboxStatus
  info 2 Pair repeated
message ByLabels
  state 2 Number
  label_selector 3 Pair repeated
message Filtered
  filter 1 ByLabels
message Sandbox
  id 1 string
  metadata 2 SandboxMetadata
message Sandboxes
  items 1 Sandbox repeated
message Listed
  items 1 Word repeated
message Resources
  cpu_period 1 int64
  cpu_quota 2 int64
  cpu_shares 3 int64
  memory_limit_in_bytes 4 int64
  oom_score_adj 5 int64
message SecurityProfile
  profile_type 1 int32
  localhost_ref 2 string
message Capability
  add_capabilities 1 string repeated
  drop_capabilities 2 string repeated
message ContainerSecurity
  capabilities 1 Capability
  privileged 2 bool
  namespace_options 3 Namespaces
  run_as_user 5 Number
  run_as_username 6 string
  readonly_rootfs 7 bool
  supplemental_groups 8 int64 repeated
  no_new_privs 11 bool
  run_as_group 12 Number
  masked_paths 13 string repeated
  readonly_paths 14 string repeated
  seccomp 15 SecurityProfile
message LinuxContainer
  resources 1 Resources
  security_context 2 ContainerSecurity
message ContainerMetadata
  name 1 string
  attempt 2 uint32
message ContainerConfig
  metadata 1 ContainerMetadata
  image 2 Word
  command 3 bytes repeated
  args 4 bytes repeated
  working_dir 5 string
  envs 6 Variable repeated
  mounts 7 Mount repeated
  labels 9 Pair repeated
  annotations 10 Pair repeated
  log_path 11 string
  stdin 12 bool
  stdin_once 13 bool
  tty 14 bool
  linux 15 LinuxContainer
message CreateContainer
  pod_sandbox_id 1 string
  config 2 ContainerConfig
  sandbox_config 3 SandboxConfig
message StopContainer
  container_id 1 string
  timeout 2 int64
message UpdateResources
  container_id 1 string
  linux 2 Resources
message ContainerFilter
  state 2 Number
  label_selector 4 Pair repeated
message ListContainers
  filter 1 ContainerFilter
message LinuxUser
  uid 1 int64
  gid 2 int64
  supplemental_groups 3 int64 repeated
message ContainerUser
  linux 1 LinuxUser
message ContainerStatus
  state 3 int32
  exit_code 7 int32
  reason 10 string
  text 11 string
  user 18 ContainerUser
message AboutContainer
  status 1 ContainerStatus
  info 2 Pair repeated
message ExecSync
  container_id 1 string
  cmd 2 string repeated
  timeout 3 int64
message Executed
  stdout 1 bytes
  stderr 2 bytes
  exit_code 3 int32
message Exec
  container_id 1 string
  cmd 2 string repeated
  tty 3 bool
  stdin 4 bool
  stdout 5 bool
  stderr 6 bool
message Attach
  container_id 1 string
  stdin 2 bool
  tty 3 bool
  stdout 4 bool
  stderr 5 bool
message PortForward
  pod_sandbox_id 1 string
  port 2 int32 repeated
message ContainerEvent
  container_id 1 string
  type 2 int32
message Auth
  username 1 string
  password 2 string
message AskImage
  image 1 Word
  auth 2 Auth
message Image
  id 1 string
  repo_tags 2 string repeated
  repo_digests 3 string repeated
  size 4 int64
  uid 5 Number
  username 6 string
message Images
  images 1 Image repeated
message AboutImage
  image 1 Image
message Usage
  amount 2 Number
message Layer
  used_bytes 3 Number
  inodes_used 4 Number
message ContainerStats
  attributes 1 Word
  cpu 2 Usage
  memory 3 Usage
  writable_layer 4 Layer
message Stats
  stats 1 ContainerStats repeated
"""
pb = messages_of(_TABLE)
