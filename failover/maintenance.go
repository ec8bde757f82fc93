package failover

// ValueMaintenance names the registry value that keeps the maintenance mode of a resource, a group
// or the cluster across a cold start.
const ValueMaintenance = "MaintenanceMode"

// Bits of ResourceLive.Maintenance. Each keeps the resource from being checked, restarted or moved.
// The bits below them hold the MAINTENANCE_MODE_TYPE of a disk, which only suspends its checks and
// the failback of its group.
const (
	MaintenanceOwn     uint32 = 0x100 // a client asked for it; also the value in requests and in the registry
	MaintenanceGroup   uint32 = 0x200 // its group is in maintenance mode
	MaintenanceCluster uint32 = 0x400 // the cluster is in maintenance mode
)
