// Package rivals has the input and the output of control.SurveyAddresses. That asks a resource host
// who else answers ARP probes for the addresses of resources, because clusd itself may open no raw
// socket.
package rivals

import "net/netip"

// Request has the settings of the IPv4 address of each resource.
type Request map[netip.Addr]Settings

// Settings are the properties of an IP Address that say which answers it ignores.
type Settings struct {
	IgnoreARPFrom string `json:"ignore_arp_from,omitempty"`
	ProbePort     uint32 `json:"probe_port,omitempty"`
}

// Survey is the answer to a Request.
type Survey struct {
	Rivals  []Rival `json:"rivals,omitempty"`
	Problem string  `json:"problem,omitempty"` // why they are unknown
}

// Rival is another machine that answers for the address of a resource.
type Rival struct {
	Address netip.Addr `json:"address"`
	MAC     string     `json:"mac"`
	Proxy   bool       `json:"proxy,omitempty"` // it also answers for random addresses
}
