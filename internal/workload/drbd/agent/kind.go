// Package agent implements the resource type Replicated Disk and the primary role of its
// clones. ../DESIGN.md has the rule that loses no write, and its proof.
//
// An online instance runs one supervisor, which alone attaches, connects, promotes and thaws. Any
// resource host can demote or stop the device, because a claim under /run describes it. The role may
// run in another host, so it talks to the supervisor through files beside the claim.
package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/control"
	"clusd/internal/api/drbd"
	"clusd/internal/workload/drbd/drbddev"
	"clusd/resmon/types"
)

// Kind returns the type.
func Kind() types.Kind {
	return types.Kind{Code: code{}, Info: types.Info{
		Name: drbd.Type, LooksAlive: types.DefaultLooksAlive, IsAlive: types.DefaultIsAlive,
		Promotable: true, Check: validate, Properties: []types.Property{
			types.List(drbd.PropDevices), types.List(drbd.PropAddresses), types.Text(drbd.PropAdopt), types.Text(drbd.PropSecret),
			{Name: drbd.PropPort, Format: types.DWORD, Default: uint32(drbd.FirstPort), Min: 1024, Max: math.MaxUint16},
			{Name: drbd.PropMinor, Format: types.DWORD, Default: uint32(0), Max: drbd.MaxMinor},
			{Name: drbd.PropSize, Format: types.QWORD, Default: uint64(0)},
			{Name: drbd.PropFileSystem, Format: types.SZ, Default: drbd.DefaultFileSystem},
			{Name: drbd.PropCompareDays, Format: types.DWORD, Default: uint32(drbd.DefaultCompareDays), Max: drbd.MaxCompareDays},
		},
	}}
}

type code struct{}

// TypeControl implements control.SurveyReplicatedDisk.
func (code) TypeControl(ctx context.Context, sent uint32, in []byte) ([]byte, uint32) {
	const badFunction, badParameter = 1, 87
	var r drbd.SurveyRequest
	switch {
	case sent != control.SurveyReplicatedDisk:
		return nil, badFunction
	case json.Unmarshal(in, &r) != nil:
		return nil, badParameter
	}
	out, _ := json.Marshal(drbddev.Survey(ctx, r)) //nolint:errchkjson // all fields can be encoded
	return out, 0
}

// config is the configuration of one instance.
type config struct {
	clone      string
	node, peer string // in lower case
	layout     drbddev.Layout

	devices                   [2]drbd.Placement
	addresses                 map[string]netip.Addr
	port                      uint16
	compareInterval           time.Duration // 0 for no schedule
	fileSystem, adopt, secret string
}

func validate(p types.Properties) error {
	_, err := parseProperties(p)
	return err
}

// parseProperties accepts missing properties, which the server fills in.
func parseProperties(p types.Properties) (c *config, err error) {
	c = &config{port: uint16(cmp.Or(p.Number(drbd.PropPort), drbd.FirstPort)), adopt: p.Text(drbd.PropAdopt), secret: p.Text(drbd.PropSecret)}
	refuse := func(name string) (*config, error) { return nil, fmt.Errorf("property %s: %w", name, err) }
	if texts := p.Texts(drbd.PropDevices); len(texts) > 0 {
		if c.devices, err = drbd.ParseDevices(texts); err != nil {
			return refuse(drbd.PropDevices)
		}
	}
	if c.addresses, err = drbd.ParseAddresses(p.Texts(drbd.PropAddresses)); err != nil {
		return refuse(drbd.PropAddresses)
	}
	if c.fileSystem, err = drbd.ParseFileSystem(p.Text(drbd.PropFileSystem)); err != nil {
		return refuse(drbd.PropFileSystem)
	}
	if err = drbd.CheckResourceName(c.adopt); c.adopt != "" && err != nil {
		return refuse(drbd.PropAdopt)
	}
	return c, nil
}

func configOf(r types.Resource) (*config, error) {
	c, err := parseProperties(r.Properties)
	if err != nil {
		return nil, err
	}
	size, _ := r.Properties.Get(drbd.PropSize).(uint64)
	if r.Clone == nil || r.Clone.PromotedMax != 1 || size == 0 || c.secret == "" {
		return nil, &types.Failure{Retry: types.RetryNowhere, Err: errors.New(
			"a Replicated Disk runs only as a clone with one primary, a Size and a Secret: use clusctl disk replicate")}
	}
	own := slices.IndexFunc(c.devices[:], func(p drbd.Placement) bool { return strings.EqualFold(p.Node, r.Node) })
	if own < 0 {
		return nil, fmt.Errorf("property %s has no device for %s: use clusctl disk replace", drbd.PropDevices, r.Node)
	}
	c.clone, c.node, c.peer = r.Clone.Name, strings.ToLower(r.Node), strings.ToLower(c.devices[1-own].Node)
	c.compareInterval = time.Duration(r.Properties.Number(drbd.PropCompareDays)) * day
	c.layout = drbddev.Layout{
		Path: c.devices[own].Device, Minor: r.Properties.Number(drbd.PropMinor), Size: size,
		Owner: drbddev.Owner(c.clone, c.node), Adopts: c.adopt != "",
	}
	return c, nil
}
