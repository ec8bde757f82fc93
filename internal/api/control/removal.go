package control

import "clusd/internal/api/removal"

// Codes of the cluster that remove a database, a file server or a disk.
var (
	PlanRemoval = JSON[removal.Request, removal.Plan]{Code: 0x07200e81, Access: AllUnaudited}
	Remove      = JSON[removal.Request, removal.Plan]{Code: 0x07600e86, Access: All} // repeat it while the reply has Running
)
