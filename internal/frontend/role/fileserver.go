package role

import (
	"errors"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/internal/api/fileserver"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

// firstShare is the share with which a file server is created.
type firstShare struct {
	name  string
	mount string // of its disk, or "" for the default
}

// NewFileServer returns the Builder of a file server with its first share.
func NewFileServer(r fileserver.CreateRequest) (*Builder, error) {
	switch {
	case r.Name == "" || r.Disk == "" || r.Address == "" || r.Share == "":
		return nil, exit.Usagef("a file server needs a name, a disk, an address and a share")
	case strings.HasPrefix(r.Share, ".") || strings.Contains(r.Share, "/"):
		return nil, exit.Usagef("the share %q also names its directory, so it can have no slash and no dot at its start", r.Share)
	case r.Mount != "" && !path.IsAbs(r.Mount):
		return nil, exit.Usagef("the mount point %q is not an absolute path", r.Mount)
	case r.Mount != "":
		r.Mount = path.Clean(r.Mount)
	}
	spec := Spec{Kind: FileServer, Name: r.Name, Addresses: []string{r.Address}, Disks: []string{r.Disk}}
	return &Builder{Spec: spec, share: &firstShare{name: r.Share, mount: r.Mount}}, nil
}

// checkDisk refuses an existing resource that cannot hold the share.
func (s *firstShare) checkDisk(disk *bulk.Resource, mount string) error {
	switch {
	case disk.Type != diskType:
		return exit.Usagef("%q has the type %s: name a Physical Disk, a replicated disk or a device", disk.Name, disk.Type)
	case mount == "":
		return exit.Usagef("the disk %q is not mounted anywhere: set its property MountPoint first", disk.Name)
	case s.mount != "" && s.mount != path.Clean(mount):
		return exit.Usagef("the disk %q has the mount point %s: give no other, or change its property MountPoint first", disk.Name, mount)
	}
	return nil
}

func (b *Builder) shareResource() resource {
	at := b.Created()
	settings := []string{"ShareName=" + b.share.name, "Path=" + at.Directory}
	return resource{name: at.Share, kind: fileserver.ShareType, settings: settings, needsOneOf: []string{at.Server}}
}

// Created describes the result of NewFileServer and Build.
func (b *Builder) Created() fileserver.Created {
	host, _, _ := strings.Cut(b.Addresses[0], "/")
	if strings.Contains(host, ":") { // a UNC path has no colons
		host = strings.ReplaceAll(host, ":", "-") + ".ipv6-literal.net"
	}
	return fileserver.Created{
		Name: b.Name, Group: b.groupName(), Server: b.mainName(), Share: b.Name + "-" + b.share.name,
		Path: fmt.Sprintf(`\\%s\%s`, host, b.share.name), Directory: path.Join(b.storage.mount, b.share.name), Warnings: b.warnings,
	}
}

// hasOwnUsers reports whether the role keeps its users on its disk from the start. On a disk of
// Available Storage, the cmdlet's server admits the nodes' Samba users until it gets one of its own.
func (b *Builder) hasOwnUsers() bool {
	return b.share != nil || b.storage.group != "" && b.storage.mount != ""
}

// BuildAndStart builds the result of NewFileServer, and begins to bring it online. In a group that
// was there before, it starts only what the share needs.
func (b *Builder) BuildAndStart(c *client.Client) error {
	const idleTimeout = time.Minute
	if _, err := b.Build(c); err != nil {
		return err
	}
	class, name := client.Groups, b.Name
	if b.storage.group != "" {
		class, name = client.Resources, b.Created().Share
	}
	err := c.With(class, name, func(o *client.Object) error {
		return o.WhenIdle(idleTimeout, func() error { return o.OnlineWith(client.OnlineOptions{}) })
	})
	if err == nil || errors.Is(err, client.Pending) {
		return nil
	}
	return fmt.Errorf("the file server %q was created, but not started: %w", b.Name, err)
}

// checkNodes asks the possible owners of a new file server whether they can run it. A role without
// a share serves nobody yet, so one fit node is enough for it.
func (b *Builder) checkNodes(c *client.Client) error {
	nodes, err := c.Names(client.Nodes)
	if err != nil {
		return err
	}
	for _, allowed := range b.storage.owners {
		nodes = slices.DeleteFunc(nodes, func(node string) bool { return len(allowed) > 0 && !contains(allowed, node) })
	}
	request := fileserver.CheckRequest{Nodes: nodes, SurveyRequest: fileserver.SurveyRequest{Device: b.storage.device, OwnUsers: b.hasOwnUsers()}}
	for _, text := range b.Addresses {
		bare, _, _ := strings.Cut(text, "/")
		if address, invalid := netip.ParseAddr(bare); invalid == nil {
			request.Addresses = append(request.Addresses, address)
		}
	}
	var found []fileserver.Survey
	if err = ops.Call(c, control.CheckFileServer, request, &found); err != nil {
		if b.share == nil {
			return ops.IfUnsupported(err, nil)
		}
		return ops.IfUnsupported(err, errors.New("the server cannot create a file server in one step: it needs a newer version of clusd"))
	}
	faults, warnings := fileserver.Judge(request.SurveyRequest, found, b.share != nil)
	if b.warnings = warnings; len(faults) > 0 {
		return exit.Errorf(exit.Failure, "file server %q was not created: %w", b.Name, UnfitError(faults))
	}
	return nil
}

// UnfitError lists the reasons for which the nodes cannot run a new role.
type UnfitError []string

func (u UnfitError) Error() string { return strings.Join(u, "; ") }
