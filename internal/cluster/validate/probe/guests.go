package probe

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"clusd/resmon/types"
)

// riskError is a problem that is only a warning, because the resource may start nevertheless.
type riskError struct {
	problem, advice string
	fatal           bool // a start is all but certain to fail
}

func (r *riskError) Error() string { return r.problem }

// imageFile matches an image that podman reads from a path, with a transport or with --rootfs.
var imageFile = regexp.MustCompile(`^(?:(?:dir|oci|oci-archive|docker-archive):)?(/[^:]*)`)

// image checks that this node has the image of a container.
func (m *machine) image(ctx context.Context, name string) error {
	if name == "" {
		return errors.New("property Image is not set")
	}
	if file := imageFile.FindStringSubmatch(name); file != nil {
		_, err := m.stat(file[1])
		return err
	}
	if _, err := m.stat(filepath.Join(m.root, "var/lib/containers/storage")); errors.Is(err, errMoves) {
		return err
	}
	err, known := m.images[name]
	if !known {
		err = m.askForImage(ctx, strings.TrimPrefix(name, "docker://"))
		m.images[name] = err
	}
	return err
}

func (m *machine) askForImage(ctx context.Context, name string) error {
	switch found, err := m.hasImage(ctx, name); {
	case err != nil:
		return &riskError{problem: fmt.Sprintf("the image %s could not be checked: %v", name, err), advice: "Check that podman images works as root on the node."}
	case found:
		return nil
	case strings.HasPrefix(name, "localhost/"):
		return &riskError{
			problem: "the image " + name + " is missing, and cannot be pulled",
			fatal:   true,
			advice:  "Build the image as root on the node, or copy it there with podman save and podman load.",
		}
	}
	return &riskError{problem: "the image " + name + " is missing, and would be pulled during the failover", advice: "Run podman pull " + name + " as root on the node."}
}

// guest checks that this node has the definition of a virtual machine. It does not ask libvirt,
// because a connection can start libvirtd, which then starts the guests that have autostart.
func (m *machine) guest(p types.Properties) error {
	domain := p.Text("Domain")
	if domain == "" {
		return errors.New("property Domain is not set")
	}
	if file := p.Text("ConfigFile"); file != "" {
		_, err := m.stat(file)
		return err
	}
	if uri := p.Text("URI"); uri != "" && uri != "qemu:///system" {
		return nil
	}
	_, err := m.stat(filepath.Join(m.root, "etc/libvirt/qemu", domain+".xml"))
	if err == nil || errors.Is(err, errMoves) {
		return err
	}
	return &riskError{
		problem: fmt.Sprintf("no definition of the guest %s was found: %v", domain, err),
		advice:  "Set ConfigFile, or run virsh define on the node.",
		fatal:   true,
	}
}
