package agents

const (
	setsAttribute = "it sets a node attribute, so run it as a clone"
	needsInfo     = "it reads the node attributes of `ocf:heartbeat:openstack-info`"
	noUtilization = "the utilization that it reports is discarded, and there is no live migration"
	reservations  = "its reservation key is the node's ID, which can differ from the ID in corosync"

	needsDLM     = "it needs corosync and the distributed lock manager"
	showsCluster = "it shows the state of a Pacemaker cluster; use clusctl status"
	pings        = "it sets node attributes of Pacemaker; use a clone of the type Connectivity Check"
	measures     = "it sets node attributes of Pacemaker; use clusd's metrics"
	nodeHealth   = "it sets the node health of Pacemaker, on which clusd does not act"
	azureEvents  = "it reads Pacemaker's transitions with crm_simulate to empty a node; drain the node before a scheduled event"
	ownBroker    = "run the broker outside the cluster, with quorum queues"
	resetsBroker = "it deletes the broker's data when a start or a join fails, also if no other copy is left; " + ownBroker
)

// table follows Debian 12: resource-agents 4.12, resource-agents-paf 2.3 and Pacemaker 2.1.5.
var table = []Agent{
	{Type: "ocf:heartbeat:pgsql", Status: Tested, Note: "PostgreSQL with streaming replication", replicasStopFirst: true},

	{Type: "ocf:heartbeat:redis", Status: Tested, Note: "Redis; its replication is asynchronous"},

	{
		Type: "ocf:heartbeat:pgsqlms", Status: Tested, Note: "PostgreSQL with PAF", comparesReplicas: true,
		crashProne: &Server{Directory: []string{"datadir", "pgdata"}, PIDFile: "postmaster.pid"},
	},

	{Type: "ocf:heartbeat:galera", Status: Tested, Note: "MariaDB with Galera", PromoteByScore: true},

	{
		Type: "ocf:linbit:drbd", Status: Refused, OutlivesLease: true,
		Note: "its fence-peer handler needs Pacemaker's constraints, so a secondary that has lost its link can be promoted with old data; " +
			"use a shared disk, or the application's own replication",
	},

	{Type: "ocf:heartbeat:Stateful", Status: Tested, Note: "an example without a service"},
	{Type: "ocf:pacemaker:Stateful", Status: Tested, Note: "an example without a service"},

	{
		Type: "ocf:mssql:ag", Status: Untested, Attaches: true, OutlivesLease: true,
		Note: "[SQL Server](#sql-server); tests run a stand-in that follows its source",
	},
	{Type: "ocf:heartbeat:conntrackd", Status: Untested, Note: "connection tracking of a firewall"},
	{Type: "ocf:heartbeat:db2", Status: Untested, Note: "Db2, alone or with HADR"},
	{Type: "ocf:heartbeat:mariadb", Status: Untested, Note: "MariaDB with replication"},
	{Type: "ocf:heartbeat:mysql", Status: Untested, Note: "MySQL, alone or with asynchronous replication"},
	{Type: "ocf:heartbeat:SAPInstance", Status: Untested, Note: "SAP, alone or with a replicated enqueue server"},
	{Type: "ocf:heartbeat:mpathpersist", Status: Untested, Note: reservations},
	{Type: "ocf:heartbeat:sg_persist", Status: Untested, Note: reservations},
	{Type: "ocf:heartbeat:ethmonitor", Status: Untested, Note: setsAttribute},
	{Type: "ocf:heartbeat:ovsmonitor", Status: Untested, Note: setsAttribute},
	{Type: "ocf:pacemaker:ifspeed", Status: Untested, Note: setsAttribute},
	{Type: "ocf:heartbeat:lxd-info", Status: Untested, Note: setsAttribute},
	{Type: "ocf:heartbeat:machine-info", Status: Untested, Note: setsAttribute},
	{Type: "ocf:heartbeat:openstack-info", Status: Untested, Note: setsAttribute},
	{Type: "ocf:heartbeat:openstack-cinder-volume", Status: Untested, Note: needsInfo},
	{Type: "ocf:heartbeat:openstack-floating-ip", Status: Untested, Note: needsInfo},
	{Type: "ocf:heartbeat:openstack-virtual-ip", Status: Untested, Note: needsInfo},
	{Type: "ocf:heartbeat:VirtualDomain", Status: Untested, Note: noUtilization},
	{Type: "ocf:heartbeat:Xen", Status: Untested, Note: noUtilization},

	{
		Type: "ocf:heartbeat:rabbitmq-cluster", Status: Refused,
		Note: "each start deletes the broker's data, so all messages are lost once all instances have stopped; " + ownBroker,
	},
	{Type: "ocf:heartbeat:rabbitmq-server-ha", Status: Refused, Note: resetsBroker},
	{Type: "ocf:heartbeat:azure-events", Status: Refused, Note: azureEvents},
	{Type: "ocf:heartbeat:azure-events-az", Status: Refused, Note: azureEvents},
	{Type: "ocf:heartbeat:NodeUtilization", Status: Refused, Note: "it reports capacities, by which clusd does not place groups; leave it out"},
	{Type: "ocf:pacemaker:o2cb", Status: Refused, Note: needsDLM},
	{Type: "ocf:heartbeat:storage-mon", Status: Refused, Note: nodeHealth + "; let the resources that use the disk check it"},

	{Type: "ocf:heartbeat:ClusterMon", Status: Refused, PacemakerOnly: true, Note: showsCluster},
	{Type: "ocf:pacemaker:ClusterMon", Status: Refused, PacemakerOnly: true, Note: showsCluster},
	{Type: "ocf:heartbeat:pingd", Status: Refused, PacemakerOnly: true, Note: pings},
	{Type: "ocf:pacemaker:ping", Status: Refused, PacemakerOnly: true, Note: pings},
	{Type: "ocf:heartbeat:SysInfo", Status: Refused, PacemakerOnly: true, Note: measures},
	{Type: "ocf:pacemaker:SysInfo", Status: Refused, PacemakerOnly: true, Note: measures},
	{Type: "ocf:heartbeat:o2cb", Status: Refused, PacemakerOnly: true, Note: needsDLM},
	{Type: "ocf:pacemaker:controld", Status: Refused, PacemakerOnly: true, Note: needsDLM},
	{Type: "ocf:pacemaker:HealthCPU", Status: Refused, PacemakerOnly: true, Note: nodeHealth},
	{Type: "ocf:pacemaker:HealthIOWait", Status: Refused, PacemakerOnly: true, Note: nodeHealth},
	{Type: "ocf:pacemaker:HealthSMART", Status: Refused, PacemakerOnly: true, Note: nodeHealth},
	{Type: "ocf:pacemaker:attribute", Status: Refused, PacemakerOnly: true, Note: "it sets node attributes of Pacemaker; let a group follow another"},
	{Type: "ocf:pacemaker:remote", Status: Refused, PacemakerOnly: true, Note: "it is run by Pacemaker itself"},
	{
		Type: "ocf:heartbeat:CTDB", Status: Refused, PacemakerOnly: true,
		Note: "it needs a Pacemaker clone on every node; use the resource type File Server",
	},
}
