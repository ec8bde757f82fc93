package probe

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"clusd/internal/api/health"
	"clusd/internal/workload/tool"
)

// This file finds the pools that LVM activates when a machine boots.

// volume is a row of the report of lvs.
type volume struct {
	Group      string `json:"vg_name"`
	Name       string `json:"lv_name"`
	Attributes string `json:"lv_attr"`
	GroupTags  string `json:"vg_tags"`
	Tags       string `json:"lv_tags"`
	GroupAuto  string `json:"vg_autoactivation"`
	Auto       string `json:"lv_autoactivation"`
}

// flaggedForBoot reports whether the metadata of a volume lets LVM activate it at boot.
func (v *volume) flaggedForBoot() bool {
	follows := strings.HasPrefix(strings.ToLower(v.Attributes), "s") // a snapshot is active with its origin
	skipped := strings.HasSuffix(v.Attributes, "k")
	enabled := v.GroupAuto == "1" && v.Auto == "1"
	return enabled && !follows && !skipped
}

// passes reports whether a list of lvm.conf, such as volume_list, admits a volume.
func (v *volume) passes(list, hostTags []string) bool {
	tags := strings.FieldsFunc(v.GroupTags+","+v.Tags, func(c rune) bool { return c == ',' })
	return slices.ContainsFunc(list, func(item string) bool {
		if item == anyHostTag {
			return slices.ContainsFunc(tags, func(tag string) bool { return slices.Contains(hostTags, tag) })
		}
		if tag, isTag := strings.CutPrefix(item, "@"); isTag {
			return slices.Contains(tags, tag)
		}
		return item == v.Group || item == v.Group+"/"+v.Name
	})
}

const anyHostTag = "@*"

// poolFindings returns a finding for each pool with a volume that this node activates at boot.
func (w *BootWatch) poolFindings(ctx context.Context, all []storageOf) (list []health.Condition, _ error) {
	pools := slices.DeleteFunc(slices.Clone(all), func(s storageOf) bool { return s.volumeGroup == "" })
	if len(pools) == 0 || tool.CheckInstalled("lvs") != nil {
		return nil, nil
	}
	volumes, err := w.volumesOf(ctx, pools)
	if volumes = slices.DeleteFunc(volumes, func(v volume) bool { return !v.flaggedForBoot() }); err != nil || len(volumes) == 0 {
		return nil, err
	}
	if volumes, err = w.admitted(ctx, volumes); err != nil {
		return nil, err
	}
	for _, s := range pools {
		if at := slices.IndexFunc(volumes, func(v volume) bool { return v.Group == s.volumeGroup }); at >= 0 {
			list = append(list, health.Condition{
				Kind: health.UsedAtBoot, Text: fmt.Sprintf("the pool of resource %q is activated at boot", s.resource),
				Cause: fmt.Sprintf("LVM activates %s/%s, even while another node uses it", s.volumeGroup, volumes[at].Name),
				Advice: fmt.Sprintf("run vgchange --setautoactivation n %s on the pool's owner, and vgchange --activate n %[1]s on the other nodes",
					s.volumeGroup),
			})
		}
	}
	return list, nil
}

// volumesOf returns the volumes of the pools that this node may activate. LVM leaves out the groups
// with another system ID and those behind its filters, as it does at boot. With --readonly it takes
// no lock and repairs no metadata.
func (w *BootWatch) volumesOf(ctx context.Context, pools []storageOf) (volumes []volume, _ error) {
	args := []string{"--readonly", "--reportformat", "json", "--binary", "-o", "vg_name,lv_name,lv_attr,vg_tags,lv_tags,vg_autoactivation,lv_autoactivation"}
	unseen := func(s storageOf) bool {
		return !slices.ContainsFunc(volumes, func(v volume) bool { return v.Group == s.volumeGroup })
	}
	// A boot forgets LVM's hints, which lack a group that another node has created since. Without
	// hints LVM reads all disks, so they are tried first.
	for _, more := range [][]string{nil, {"--config", `devices/hints="none"`}} {
		out, err := w.lvm.run(ctx, "lvs", append(more, args...)...)
		var answer struct {
			Report []struct {
				Volumes []volume `json:"lv"`
			} `json:"report"`
		}
		if invalid := json.Unmarshal([]byte(out), &answer); invalid != nil || len(answer.Report) == 0 {
			return nil, cmp.Or(err, fmt.Errorf("lvs has printed no report: %.100q", out))
		}
		if volumes = answer.Report[0].Volumes; !slices.ContainsFunc(pools, unseen) {
			break // any failure was about another group
		}
		if err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(volumes, func(v volume) bool {
		return !slices.ContainsFunc(pools, func(s storageOf) bool { return s.volumeGroup == v.Group })
	}), nil
}

// admitted returns the volumes that the lists in this node's lvm.conf admit.
func (w *BootWatch) admitted(ctx context.Context, volumes []volume) ([]volume, error) {
	config, err := w.lvm.run(ctx, "lvmconfig", "--typeconfig", "current", "--mergedconfig")
	if err != nil {
		return nil, err
	}
	for _, list := range parseVolumeLists(config) {
		hostTags := ""
		if slices.Contains(list, anyHostTag) {
			if hostTags, err = w.lvm.run(ctx, "lvm", "tags"); err != nil {
				return nil, err
			}
		}
		volumes = slices.DeleteFunc(volumes, func(v volume) bool { return !v.passes(list, strings.Fields(hostTags)) })
	}
	return volumes, nil
}

var (
	volumeList = regexp.MustCompile(`(?m)^\s*(auto_activation_)?volume_list=.*`)
	quotedItem = regexp.MustCompile(`"([^"]*)"`)
)

// parseVolumeLists returns the lists that restrict activation, from the output of lvmconfig. An
// empty list admits nothing.
func parseVolumeLists(config string) (lists [][]string) {
	for _, line := range volumeList.FindAllString(config, -1) {
		var list []string
		for _, match := range quotedItem.FindAllStringSubmatch(line, -1) {
			list = append(list, match[1])
		}
		lists = append(lists, list)
	}
	return lists
}
