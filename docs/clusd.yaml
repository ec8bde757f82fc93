# Configuration of one node: what it must know before it can open its database.
# All else is kept in the cluster database, which administrators change with
# cluster tools. A key that is left out has the value shown here, save the two
# that are marked; docs/configuration.md explains each.

# Where the node keeps its database (db/), its accounts (users.json) and its
# process id (clusd.pid).
dir: /var/lib/clusd

node:
  # Name of this machine in the cluster: a DNS label of at most 15 characters.
  # Must be given.
  name: NODE1
  # The IPv4 address on which this node is reached. Must be given.
  address: 192.0.2.11
  # The port on which other nodes reach this one.
  port: 3344
  # The port of heartbeats and gossip, UDP and TCP, on every address of the node.
  gossip_port: 3343
  # What this node's network interfaces are called after its name; when it is
  # left out, by the names of the adapters: "NODE1 - eth0".
  # adapter_label: Ethernet

resources:
  # Where OCF agents and third-party resource types are looked for; "" is nowhere.
  ocf_dir: /usr/lib/ocf/resource.d
  types_dir: /usr/lib/clusd/types

fence:
  # What ends this machine when it hangs as a whole, or when a resource cannot be stopped before its lease is over: a watchdog
  # device that is no longer written to, or a reboot. clusd status calls a node without either unfenced.
  # watchdog: /dev/watchdog
  self: none
  # How long resources stay suspended while this node has no lease. Then they are killed. 0 turns suspension off.
  suspend_limit: 60s

rpc:
  # The port of the RPC interfaces, which clients find out from the endpoint
  # mapper; 0 takes any free port.
  port: 3346
  # The port of the endpoint mapper. Clients expect it on 135.
  endpoint_mapper_port: 135
  # Whether version 2 of the cluster protocol is offered too, for old clients.
  version2: false

auth:
  # Who may log on: kerberos (no NTLM), negotiate (both), local (NTLM with local accounts).
  policy: negotiate
  # The keys of this node's services in Kerberos; without the file there is no Kerberos.
  keytab: /etc/krb5.keytab
  # The domain (NetBIOS name) whose users may log on with NTLM too, as which account of a machine this node asks the domain about
  # them, and whom: by default those domain controllers that DNS names.
  # domain: CORP
  # machine_account: CLUS1$
  # domain_controllers: dc1.corp.example, dc2.corp.example
  # SIDs for users of realms whose tickets have no logon information:
  # principals: "alice@EXAMPLE.COM=S-1-5-32-544, *@EXAMPLE.COM=S-1-5-32-545"
  # Users and groups of a domain that are in groups of this node, here its Backup Operators:
  # groups: "S-1-5-21-1004336348-1177238915-682003330-1111=S-1-5-32-551"

metrics:
  # Where /metrics (Prometheus), /healthz and /readyz are served by HTTP, to whoever can reach it; or off.
  listen: 127.0.0.1:3345

log:
  # The log goes to standard error. auto is console on a terminal, else json.
  format: auto
  level: info
  # levels:           # of single subsystems: audit, clusdb, detect, failover, msrpc, opnums,
  #                   # resmon
  #   msrpc: debug
