package drbddev

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"clusd/internal/api/drbd"
)

// configured is a resource in the output of `drbdadm dump-xml`.
type configured struct {
	Name  string           `xml:"name,attr"`
	Hosts []configuredHost `xml:"host"`
}

type configuredHost struct {
	Volumes []struct {
		Device struct {
			Minor uint32 `xml:"minor,attr"`
		} `xml:"device"`
		Disk     string `xml:"disk"`
		Metadata string `xml:"meta-disk"`
	} `xml:"volume"`
	Address struct {
		Port uint32 `xml:"port,attr"`
		Text string `xml:",chardata"`
	} `xml:"address"`
	Proxy *struct{} `xml:"proxy"`
}

func readConfiguration(ctx context.Context) ([]configured, error) {
	out, err := run(ctx, nil, "drbdadm", "dump-xml", "all")
	if err != nil {
		return nil, err
	}
	return parseConfiguration(out)
}

func parseConfiguration(text string) ([]configured, error) {
	var all struct {
		Resources []configured `xml:"resource"`
	}
	if err := xml.Unmarshal([]byte(text), &all); err != nil {
		return nil, fmt.Errorf("read the output of drbdadm dump-xml: %w", err)
	}
	return all.Resources, nil
}

// ownHost returns the section of the machine for which isOwn accepts the address, or nil.
func (r *configured) ownHost(isOwn func(netip.Addr) bool) *configuredHost {
	for i, h := range r.Hosts {
		if address, err := netip.ParseAddr(h.Address.Text); err == nil && isOwn(address) {
			return &r.Hosts[i]
		}
	}
	return nil
}

// adopt describes a machine's part of a resource, or says why it cannot be adopted.
func (r *configured) adopt(h *configuredHost) (*drbd.Adopted, error) {
	switch {
	case len(r.Hosts) != 2:
		return nil, fmt.Errorf("it has %d hosts, and a replicated disk has two", len(r.Hosts))
	case len(h.Volumes) != 1:
		return nil, fmt.Errorf("it has %d volumes: declare a resource with its own port for each", len(h.Volumes))
	}
	v := h.Volumes[0]
	switch {
	case h.Proxy != nil, v.Disk == "", strings.HasPrefix(v.Disk, "/dev/drbd"):
		return nil, errors.New("it is stacked, or uses DRBD Proxy")
	case v.Metadata != "internal":
		return nil, errors.New("its metadata is external, so a disk that was wiped or rolled back would go unnoticed: copy the data to a new disk")
	}
	return &drbd.Adopted{Device: v.Disk, Address: h.Address.Text, Port: h.Address.Port, Minor: v.Device.Minor}, nil
}
