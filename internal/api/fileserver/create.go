package fileserver

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// ResourceName is the format of the name of a role's File Server. It takes the name of the role.
const ResourceName = `File Server (\\%s)`

// GroupType is the CLUSGROUP_TYPE of a group that is created for a file server.
const GroupType = 100

// NameOf returns the name of the file server that has a File Server resource.
func NameOf(resource string) string {
	prefix, suffix, _ := strings.Cut(ResourceName, "%s")
	if !strings.HasPrefix(resource, prefix) || !strings.HasSuffix(resource, suffix) {
		return resource
	}
	return resource[len(prefix) : len(resource)-len(suffix)]
}

// DiskName returns the name of a Physical Disk that is created for a file server. stem is the name
// of the server, or of a replicated disk.
func DiskName(stem string) string { return stem + "-disk" }

// CallTimeout limits the wait for the answer to a Request.
const CallTimeout = 3 * time.Minute

// CreateRequest describes a new file server with its first share.
type CreateRequest struct {
	Name    string `json:"name"`
	Disk    string `json:"disk"`    // a replicated disk, a Physical Disk resource or a shared device
	Address string `json:"address"` // ADDRESS or ADDRESS/PREFIX
	Share   string `json:"share"`
	Mount   string `json:"mount,omitempty"` // for a disk that has no Physical Disk yet
}

// Created describes the result of a CreateRequest.
type Created struct {
	Name      string   `json:"name"`
	Group     string   `json:"group"`
	Server    string   `json:"server"` // the name of the resource
	Share     string   `json:"share"`  // the name of the resource
	Path      string   `json:"path"`   // in UNC form
	Directory string   `json:"directory"`
	Warnings  []string `json:"warnings,omitempty"`
}

// SurveyRequest asks one node whether it can run a file server.
type SurveyRequest struct {
	Addresses []netip.Addr `json:"addresses,omitempty"`
	Device    string       `json:"device,omitempty"`   // a shared device that no resource has yet
	OwnUsers  bool         `json:"ownUsers,omitempty"` // it has shares, and users on its disk
	Domain    bool         `json:"domain,omitempty"`   // it is a member of one
}

// CheckRequest has the cluster ask several nodes.
type CheckRequest struct {
	SurveyRequest
	Nodes []string `json:"nodes"`
}

// Survey is the answer of one node.
type Survey struct {
	Node     string                `json:"node"`
	Faults   []string              `json:"faults,omitempty"`
	Warnings []string              `json:"warnings,omitempty"`
	Holders  map[netip.Addr]string `json:"holders,omitempty"` // the hardware addresses that answer for the addresses
	UUID     string                `json:"uuid,omitempty"`    // of the file system on the device
}

// Judge returns what forbids a new file server, and what deserves a warning. Unless it needs all
// nodes, the faults of some are only warnings.
func Judge(r SurveyRequest, list []Survey, needsAll bool) (faults, warnings []string) {
	if len(list) == 0 {
		return []string{"no node is a possible owner of all resources of its group"}, nil
	}
	for _, s := range list {
		for _, fault := range s.Faults {
			faults = append(faults, s.Node+": "+fault)
		}
		for _, warning := range s.Warnings {
			warnings = append(warnings, s.Node+": "+warning)
		}
	}
	fit := slices.DeleteFunc(slices.Clone(list), func(s Survey) bool { return len(s.Faults) > 0 })
	if len(fit) == 0 {
		return faults, warnings
	}
	if !needsAll {
		faults, warnings = nil, append(warnings, faults...)
	}
	for _, address := range r.Addresses {
		// All nodes must agree, because a cloud answers the others for an address that it gives to one.
		if !slices.ContainsFunc(fit, func(s Survey) bool { return s.Holders[address] == "" }) {
			faults = append(faults, fmt.Sprintf("%s is in use by another machine (%s): choose a free address", address, fit[0].Holders[address]))
		}
	}
	if other := slices.IndexFunc(fit, func(s Survey) bool { return s.UUID != fit[0].UUID }); other >= 0 {
		faults = append(faults, fmt.Sprintf("%s holds different file systems on %s and %s, so it is not shared: see clusctl disk replicate",
			r.Device, fit[0].Node, fit[other].Node))
	}
	return faults, warnings
}
