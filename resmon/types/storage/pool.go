package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/grace"
	"clusd/internal/host/mounts"
	"clusd/internal/text/usertext"
	"clusd/internal/workload/tool"
	"clusd/resmon/types"
)

// checkPool validates the properties of a pool.
func checkPool(p types.Properties) error {
	group := p.Text("VolumeGroup")
	if strings.ContainsAny(group, "/ \t") || strings.HasPrefix(group, "-") {
		return fmt.Errorf("property VolumeGroup: %q is not a valid LVM volume group name", group)
	}
	devices := p.Texts("Devices")
	if group != "" && len(devices) > 0 {
		return errors.New("properties VolumeGroup and Devices: a pool is either a volume group of LVM or the devices of a btrfs")
	}
	for _, d := range devices {
		if err := checkDevice(d); err != nil {
			return fmt.Errorf("property Devices: %w", err)
		}
	}
	return checkDisk(types.Properties{"MountPoint": p.Text("MountPoint"), "MountOptions": p.Text("MountOptions")})
}

// poolType implements Storage Pool: an LVM volume group, whose volumes Physical Disk resources can
// mount, or a multi-device btrfs that is mounted as a whole.
type poolType struct{}

// joinedDevice matches white space before the name of another device.
var joinedDevice = regexp.MustCompile(`\s(/|(PART)?(UUID|LABEL)=)`)

// CheckNew refuses an item of Devices that names several devices.
func (poolType) CheckNew(p types.Properties) error {
	for _, item := range p.Texts("Devices") {
		if joinedDevice.MatchString(item) {
			return fmt.Errorf("property Devices: %q is not one device: list each separately, as in %s", item, usertext.SpellList(strings.Fields(item)))
		}
	}
	return nil
}

func (poolType) Open(env types.Env, r types.Resource) (types.Instance, error) {
	if r.Properties.Text("VolumeGroup") != "" {
		return volumeGroup(env, r), nil
	}
	p := &btrfs{env: env, resource: r, hold: hold{resource: r}}
	steps := &tool.Steps{Env: env, Start: p.start, Stop: p.stop, Running: p.active, Healthy: (&disk{env: env, resource: r}).LooksAlive}
	return &pool{Steps: steps, drives: p.drives}, nil
}

// group is an LVM pool. Its volumes are active on only one node.
type group struct {
	env      types.Env
	marker   tool.Marker
	resource types.Resource
	name     string
}

func volumeGroup(env types.Env, r types.Resource) *pool {
	g := &group{env: env, resource: r, name: r.Properties.Text("VolumeGroup"), marker: tool.Marker{Program: "dmsetup", Resource: r.ID}}
	steps := &tool.Steps{Env: env, Marker: g.marker, Start: g.start, Stop: g.stop, Healthy: g.healthy, Running: func(context.Context) (bool, error) {
		return len(mapped(g.name)) > 0, nil
	}}
	return &pool{Steps: steps, drives: g.drives}
}

// volumes returns the output of lvs for the group, and the options with which LVM found it. With
// --nameprefixes, inactive volumes get a line too. Disks outside LVM's device list may hang, so
// they are read only if the listed ones have no volume of the group.
func (g *group) volumes(ctx context.Context, more ...string) (volumes string, options []string, err error) {
	more = append(more, "--noheadings", "--nameprefixes", "-o", "lv_active,vg_systemid", "--select", "vg_name="+g.name)
	for _, options = range [][]string{nil, unlisted()} {
		volumes, err = tool.Run(ctx, g.env, "lvs", append(options, more...)...)
		if strings.Contains(volumes, "LVM2_LV_ACTIVE=") {
			return volumes, options, nil // any failure was about another group
		}
		if err != nil {
			return "", nil, err
		}
	}
	return "", nil, nil
}

// healthy checks that LVM still finds the group. A failure of LVM itself is not a failure of the
// group.
func (g *group) healthy(ctx context.Context) error {
	volumes, _, err := g.volumes(ctx)
	switch {
	case err != nil && ctx.Err() == nil && len(mapped(g.name)) > 0:
		return &tool.Error{Tool: "LVM", Err: err, CanStop: true}
	case err == nil && !strings.Contains(volumes, "LVM2_LV_ACTIVE='active'"):
		return fmt.Errorf("LVM finds no active volume of %s: the group or its disks are gone", g.name)
	}
	return err
}

func (g *group) start(ctx context.Context) error {
	volumes, options, err := g.volumes(ctx, "--foreign")
	if err != nil {
		return err
	}
	if volumes == "" {
		return fmt.Errorf("property VolumeGroup: LVM finds no volume of %s on this node", g.name)
	}
	_, owner, _ := strings.Cut(volumes, "LVM2_VG_SYSTEMID='")
	// Other nodes cannot see it, so fail now and not at a failover.
	if owner, _, _ = strings.Cut(owner, "'"); owner != "" {
		return &types.Failure{Retry: types.RetryNowhere, Err: fmt.Errorf("property VolumeGroup: only the machine with the system ID %s may use %s: "+
			`run vgchange --setautoactivation n %[2]s there, then vgchange --systemid "" %[2]s`, owner, g.name)}
	}
	// Deactivate volumes that were activated at boot, because another node may have changed them
	// since. LVM refuses if one is in use.
	if err = g.deactivate(ctx); err != nil {
		_, here, users := g.used()
		return &types.Failure{Retry: types.RetryNowhere, Err: fmt.Errorf("property VolumeGroup: this node uses %s already%s: end that, and take it out of /etc/fstab: %w",
			g.name, describe(users, here...), err)}
	}
	if err = g.marker.Begin(); err != nil {
		return err
	}
	// Not "ay", which skips volumes with autoactivation turned off, as a cluster's volumes are.
	activate := []string{"--activate", "y", "--", g.name}
	_, err = tool.Run(ctx, g.env, "vgchange", append(options, activate...)...)
	// The list may lack some disks, for example if the group was extended on another node.
	if err != nil && options == nil {
		_, err = tool.Run(ctx, g.env, "vgchange", append(unlisted(), activate...)...)
	}
	if _, missing := os.Stat("/dev/mapper/control"); err != nil && missing != nil {
		err = fmt.Errorf("property VolumeGroup: the kernel of this node has no device mapper (load dm_mod), without which LVM activates nothing: %w", err)
	}
	return err
}

func (g *group) deactivate(ctx context.Context) error {
	if len(mapped(g.name)) == 0 {
		return nil
	}
	volumes, options, err := g.volumes(ctx)
	// dmsetup does the work of an LVM that is missing, broken, or without the group's disks.
	if err == nil && volumes != "" && tool.CheckInstalled("vgchange") == nil {
		if _, err = tool.Run(ctx, g.env, "vgchange", append(options, "--activate", "n", "--", g.name)...); err != nil {
			return err
		}
	}
	return unmap(ctx, g.env, g.name)
}

// used returns the group's active volumes, their mounts, and the processes that use them.
func (g *group) used() (volumes []string, here []mounts.Mount, users []int) {
	for _, v := range mapped(g.name) {
		volumes = append(volumes, "/dev/mapper/"+v)
	}
	here, _ = mountsOf("self", volumes) // without the mount table, still look for the processes
	return volumes, here, holders(volumes, opened(volumes)...)
}

// stop deactivates the group. LVM refuses while a volume is in use, for example by a backup that
// has mounted a snapshot. With force, stop kills such processes and unmounts the volumes.
func (g *group) stop(ctx context.Context, force bool) error {
	for begun, unused := time.Now(), false; ; {
		err := g.deactivate(ctx)
		if err == nil || unused {
			return err
		}
		volumes, here, users := g.used()
		if unused = len(here)+len(users) == 0; unused { // it may have become free since LVM checked
			continue
		}
		if force {
			grace.Kill(users)
			h := hold{resource: g.resource}
			if err = errors.Join(h.claim(volumes...), h.release(ctx, true), os.RemoveAll(h.file())); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("volumes of %s are in use%s: %w", g.name, describe(users, here...), context.Cause(ctx))
		case <-time.After(types.Pause(time.Since(begun))):
		}
	}
}

// unlisted returns the options that make LVM read all disks. By default it reads only those in its
// devices file (RHEL 9 and later) or in its hints file, and neither knows of a vgcreate or vgextend
// on another node. A version that lacks one of the settings warns and continues.
func unlisted() []string {
	return []string{"--config", `devices/use_devicesfile=0 devices/hints="none"`}
}

// mapped returns the device-mapper names of a group's active volumes. LVM lists no volumes if this
// node has lost the disks, but the kernel resumes writing to them when the disks return.
func mapped(group string) []string {
	var volumes []string
	all, _ := filepath.Glob("/sys/block/dm-*/dm") // only a bad pattern is an error
	for _, dir := range all {
		uuid, _ := os.ReadFile(filepath.Join(dir, "uuid")) // it may be gone by now
		name, _ := os.ReadFile(filepath.Join(dir, "name"))
		volume, ours := strings.CutPrefix(string(name), strings.ReplaceAll(group, "-", "--")+"-")
		if ours && !strings.HasPrefix(volume, "-") && strings.HasPrefix(string(uuid), "LVM-") {
			volumes = append(volumes, strings.TrimSpace(string(name)))
		}
	}
	return volumes
}

// unmap removes a group's volumes from the kernel without LVM. It repeats, because volumes may be
// built on others.
func unmap(ctx context.Context, env types.Env, group string) error {
	for left := mapped(group); len(left) > 0; {
		var errs []error
		for _, volume := range left {
			_, err := tool.Run(ctx, env, "dmsetup", "remove", volume)
			errs = append(errs, err)
		}
		now := mapped(group)
		if len(now) >= len(left) {
			return fmt.Errorf("LVM does not find %s on this node, and its volumes are still active: %w", group, errors.Join(errs...))
		}
		left = now
	}
	return nil
}

// btrfs is a multi-device btrfs pool. Image files get loop devices.
type btrfs struct {
	env      types.Env
	resource types.Resource
	hold     hold
}

func (b *btrfs) point() string { return b.resource.Properties.Text("MountPoint") }

func (b *btrfs) active(ctx context.Context) (bool, error) {
	findMounted(ctx, b.env, b.resource)
	return b.hold.active(ctx)
}

func (b *btrfs) start(ctx context.Context) error {
	if err := findTags(ctx, b.env, b.resource); err != nil {
		return err
	}
	devices, err := devicesOf(b.resource)
	if err != nil {
		return err
	}
	switch {
	case len(devices) == 0:
		return errors.New("neither of the properties VolumeGroup and Devices is set")
	case b.point() == "":
		return errors.New("property MountPoint of a pool with Devices is not set")
	}
	there, err := refuseUsed(b.point(), devices...)
	if err != nil {
		return err
	}
	if err = b.hold.claim(devices...); err != nil {
		return err
	}
	point, err := place(b.point())
	if err != nil {
		return err
	}
	if there {
		return b.env.Register("mount", point)
	}
	options := []string{"nodev"}
	if o := b.resource.Properties.Text("MountOptions"); o != "" {
		options = strings.Split(o, ",")
	}
	blocks := make([]string, len(devices))
	for i, d := range devices {
		if blocks[i], err = b.attach(ctx, d); err != nil {
			return err
		}
		if _, err = tool.Run(ctx, b.env, "btrfs", "device", "scan", blocks[i]); err != nil {
			return err
		}
		options = append(options, "device="+blocks[i])
	}
	if err = b.env.Register("mount", point); err != nil {
		return err
	}
	if _, err = tool.Run(ctx, b.env, "mount", "-t", "btrfs", "-o", strings.Join(options, ","), "--", blocks[0], point); err != nil {
		return err
	}
	_, err = b.hold.active(ctx) // records the block device
	return err
}

// attach returns the block device for a path, attaching a loop device to a file if needed.
func (b *btrfs) attach(ctx context.Context, path string) (string, error) {
	s, err := os.Stat(path)
	if err != nil || !s.Mode().IsRegular() {
		return path, err
	}
	if loops := loopsOf(path); len(loops) > 0 {
		return loops[0], nil
	}
	const tries = 20
	for range tries {
		var loop string
		if loop, err = freeLoop(); err != nil {
			return "", fmt.Errorf("attach %s: %w", path, err)
		}
		if err = b.env.Register("loop", loop+" "+path); err != nil {
			return "", err
		}
		_, err = tool.Run(ctx, b.env, "losetup", loop, path)
		if err == nil {
			return loop, nil
		}
		// Retry only if another process took the device first.
		if backing(loop) == "" || ctx.Err() != nil {
			return "", err
		}
	}
	return "", fmt.Errorf("attach %s: other programs take every free loop device", path)
}

// freeLoop returns a loop device that was free a moment ago.
func freeLoop() (string, error) {
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return "", err
	}
	defer control.Close() //nolint:errcheck // nothing is written
	n, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
	return fmt.Sprintf("/dev/loop%d", n), err
}

// loopsOf returns the loop devices of a file.
func loopsOf(path string) []string {
	var loops []string
	all, _ := filepath.Glob("/sys/block/loop*/loop/backing_file") // only a bad pattern is an error
	for _, file := range all {
		loop := "/dev/" + filepath.Base(filepath.Dir(filepath.Dir(file)))
		if backing(loop) == path {
			loops = append(loops, loop)
		}
	}
	return loops
}

// stop unmounts the pool and frees the loop devices of its files.
func (b *btrfs) stop(ctx context.Context, force bool) error {
	findMounted(ctx, b.env, b.resource)
	if err := b.hold.release(ctx, force); err != nil {
		return err
	}
	devices, _, err := b.hold.claimed()
	if err != nil {
		return err
	}
	for _, d := range devices {
		for _, loop := range loopsOf(d) {
			if _, err = tool.Run(ctx, b.env, "losetup", "-d", loop); err != nil {
				return err
			}
		}
	}
	return errors.Join(os.RemoveAll(b.hold.file()), forgetTags(b.resource))
}
