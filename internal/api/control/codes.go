// Package control lists the control codes that only clusd has, for the server and its clients. The
// codes that clients may send are in the range that [MS-CMRP] 3.1.4.3 reserves for users. A released
// code keeps its number and its meaning.
package control

// Codes of the cluster.
const (
	Ask             = 0x07200401 // answers a question of one of the kinds in questions.go
	ListMaintenance = 0x0720040d
	ListObjects     = 0x07200415
	CheckObjects    = 0x07200419
	CreateGroups    = 0x0760041e // like CreateObjects, but older servers ignore owners and dependencies
	ListClones      = 0x07200451
	ChangeClone     = 0x07600456 // replies only to a dry run; the Status may be 0
	ExplainType     = 0x07200485 // says why the node cannot use the file of a resource type
	BeginBackup     = 0x072004c1 // returns an archive's ID in 16 bytes and its size in 8
	ReadBackup      = 0x072004c5 // takes the ID and an offset of 8 bytes; returns up to 1 MiB
	EndBackup       = 0x072004c9 // takes the ID and releases the archive
	ListRecipients  = 0x072004cd
	AddRecipient    = 0x076004d2
	RemoveRecipient = 0x076004d6
	ListDisks       = 0x07200505
	AddDisk         = 0x0760050a
	ReadWitness     = 0x07200521
	SetWitness      = 0x07600526
	ReadTopology    = 0x07200541
	ChangeTopology  = 0x07600546
	Validate        = 0x07200581
	Health          = 0x07200711
	ListConcealed   = 0x07200701

	CreateObjects     = 0x07600732 // returns the number of objects
	SetPossibleOwners = 0x07600736 // takes the Name and Owners of a resource; returns 1
	SetRelations      = 0x07600792 // returns 1
	ListAttributes    = 0x072007d1
	ChangeAttributes  = 0x076007d6
	CreatePostgreSQL  = 0x07600802

	ListAccountNames = 0x07200881 // a reader gets only the accounts that the access list has
	ListTokens       = 0x07200885
	CreateToken      = 0x0760088a
	RevokeToken      = 0x0760088e

	PlanRebalance = 0x072008c1
	Rebalance     = 0x076008c6 // begins one move of the plan; returns 1

	ReadKeys   = 0x07200901
	RotateKeys = 0x07600906
)

// Codes of a node.
const (
	ClearQuarantine = 0x04600402 // lets the node host groups again
	CancelDrain     = 0x04600406 // the node keeps its remaining groups and stays paused
	Fence           = 0x046005c2 // asks the cluster to switch the node off
	ReadFence       = 0x042005c5
)

// Codes of a resource. They set both user bits, because the vendors of types use one or the other.
const (
	SetLocked         = 0x01e00402 // turns locked mode on or off
	ExplainCheckpoint = 0x01a00411 // says why a path cannot be a checkpoint
	Notify            = 0x01e00432 // delivers a types.Notice to an instance of a clone
	ReadOutput        = 0x01a00481 // reads on the node of the request, or else on the owner
)

// Codes of a resource type.
const (
	ScanDisks        = 0x02000501 // makes the type Physical Disk inspect one node's disks
	SurveyPostgreSQL = 0x02000801 // asks the type PostgreSQL whether one node can run a new database
)

// Codes of several classes. The sender adds the class in the top byte.
const (
	ExplainCommon  = 0x00a00409 // says why SET_COMMON_PROPERTIES would refuse a list
	ExplainPrivate = 0x00a0040d // says why SET_PRIVATE_PROPERTIES would refuse a list
	SetMaintenance = 0x00e0040a // turns maintenance mode on or off
)

// Table has one row for each code.
var Table = []Row{
	{Code: Ask, Access: Read, Request: "query.Question", Reply: "JSON"},
	{Code: ListMaintenance, Access: Read, Reply: "control.Maintenance"},
	{Code: ListObjects, Access: Read, Request: "bulk.ListRequest", Reply: "bulk.Listing"},
	{Code: CheckObjects, Access: Read, Request: "bulk.CheckRequest", Reply: "[]bulk.Problem"},
	{Code: CreateGroups, Access: All, Request: "bulk.CreateRequest", Reply: "JSON"},
	{Code: CreateObjects, Access: All, Request: "bulk.CreateRequest", Reply: "JSON"},
	{Code: SetPossibleOwners, Access: All, Request: "bulk.Object", Reply: "JSON"},
	{Code: SetRelations, Access: All, Request: "bulk.Relations", Reply: "JSON"},
	{Code: ListAttributes, Access: Read, Reply: "[]attribute.Node"},
	{Code: ChangeAttributes, Access: All, Request: "attribute.Change", Reply: "attribute.Result"},
	{Code: ListClones, Access: Read, Reply: "[]clones.Clone"},
	{Code: ChangeClone, Access: All, Request: "clones.Change", Reply: "reason.Error"},
	{Code: CreatePostgreSQL, Access: All, Request: "postgres.CreateRequest", Reply: "postgres.CreateResult"},
	{Code: ExplainType, Access: All, Request: "text", Reply: "text"},
	{Code: BeginBackup, Access: Backup, Reply: "bytes", Action: "back up"},
	{Code: ReadBackup, Access: Backup, Request: "bytes", Reply: "bytes"},
	{Code: EndBackup, Access: Backup, Request: "bytes"},
	{Code: ListRecipients, Access: All, Reply: "control.Recovery", Action: "list backup recipients"},
	{Code: AddRecipient, Access: All, Request: "text", Action: "add backup recipient"},
	{Code: RemoveRecipient, Access: All, Request: "text", Action: "remove backup recipient"},
	{Code: ListDisks, Access: Read, Reply: "[]disks.Disk"},
	{Code: AddDisk, Access: All, Request: "disks.AddRequest", Reply: "disks.AddResult"},
	{Code: ReadWitness, Access: Read, Reply: "quorumsetup.State"},
	{Code: SetWitness, Access: All, Request: "quorumsetup.Request", Reply: "quorumsetup.Result", Action: "set witness"},
	{Code: ReadTopology, Access: Read, Reply: "topology.Config"},
	{Code: ChangeTopology, Access: All, Request: "topology.Change"},
	{Code: Health, Access: Read, Reply: "health.Report"},
	{Code: Validate, Access: All, Reply: "report.Report", Action: "validate the cluster"},
	{Code: ListConcealed, Access: Read, Request: "bulk.Ref", Reply: "[]bulk.Concealed"},
	{Code: ListAccountNames, Access: Read, Reply: "[]access.Name"},
	{Code: ListTokens, Access: AllUnaudited, Reply: "[]access.Token"},
	{Code: CreateToken, Access: All, Request: "access.TokenRequest", Reply: "access.Token"},
	{Code: RevokeToken, Access: All, Request: "access.TokenRequest", Reply: "access.Token"},
	{Code: PlanRebalance, Access: Read, Reply: "balance.Plan"},
	{Code: Rebalance, Access: All, Request: "balance.Move", Reply: "JSON"},
	{Code: ReadKeys, Access: AllUnaudited, Reply: "control.Keys"},
	{Code: RotateKeys, Access: All},
	{Code: ClearQuarantine, Access: All},
	{Code: CancelDrain, Access: All},
	{Code: Fence, Access: All, Reply: "fence.Status", Action: "fence a node"},
	{Code: ReadFence, Access: Read, Reply: "fence.Status"},
	{Code: SetLocked, Access: All, Request: "DWORD"},
	{Code: ExplainCheckpoint, Access: All, Request: "text", Reply: "text"},
	{Code: Notify, Access: Internal, Request: "JSON"},
	{Code: ReadOutput, Access: AllUnaudited, Request: "output.Query", Reply: "output.Page"},
	{Code: ScanDisks, Access: Internal, Request: "disks.ScanRequest", Reply: "[]disks.Seen"},
	{Code: SurveyPostgreSQL, Access: Internal, Request: "postgres.SurveyRequest", Reply: "postgres.Survey"},
	{Code: ExplainCommon, Classes: withProperties, Access: Read, Request: "properties", Reply: "text"},
	{Code: ExplainPrivate, Classes: withProperties, Access: Read, Request: "properties", Reply: "text"},
	{Code: SetMaintenance, Classes: withMaintenance, Access: All, Request: "DWORD"},
}
