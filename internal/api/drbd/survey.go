package drbd

// SurveyRequest is the input of control.SurveyReplicatedDisk. A survey loads DRBD's module, and
// changes nothing else.
type SurveyRequest struct {
	Device     string `json:"device,omitempty"`  // with Adopt, DRBD's configuration supplies a missing one
	Address    string `json:"address,omitempty"` // it must be one of the node's own
	FileSystem string `json:"fileSystem,omitempty"`
	Adopt      string `json:"adopt,omitempty"`
	// Copy, if set, says that the device may already hold that copy, and may be in use. The answer then
	// has its Size and its Stamp, and its data is no fault.
	Copy *SurveyedCopy `json:"copy,omitempty"`
}

// SurveyedCopy names the copy of a clone on a node.
type SurveyedCopy struct {
	Clone string `json:"clone"`
	Node  string `json:"node"`
	Size  uint64 `json:"size"` // the present value of the property
}

// Survey says whether a node can keep a copy.
type Survey struct {
	// Faults are clauses, each with its remedy. They cover the module, the tools, the address and the
	// device. The caller judges sizes, ports and minor numbers.
	Faults []string `json:"faults,omitempty"`
	// Size is the greatest Size that the device can hold. With Adopt, it is the size of the data.
	Size uint64 `json:"size,omitempty"`
	// Stamp is the count on a device that has the stamp of SurveyRequest.Copy, and otherwise nil.
	Stamp *uint32 `json:"stamp,omitempty"`
	// WWID identifies the disk that has the device, if it has such a name. Two copies need two disks.
	WWID string `json:"wwid,omitempty"`
	// SectorSize is the logical one. A file system may not work on a copy with another.
	SectorSize int `json:"sectorSize,omitempty"`
	// Ports and Minors are in use on the node, or belong to a resource in DRBD's configuration. They
	// leave out those of the resource to adopt.
	Ports  []uint32 `json:"ports,omitempty"`
	Minors []uint32 `json:"minors,omitempty"`
	// Adopted is nil unless DRBD's configuration on the node has the resource to adopt.
	Adopted *Adopted `json:"adopted,omitempty"`
}

// Adopted is a node's part of a resource in DRBD's configuration.
type Adopted struct {
	Device  string `json:"device"`
	Address string `json:"address"`
	Port    uint32 `json:"port"`
	Minor   uint32 `json:"minor"`
	Up      bool   `json:"up,omitempty"` // an instance would wait until `drbdadm down` has ended it
}
