// Package drbddev drives DRBD 8.4 on this machine with drbd-utils, and reads and stamps backing
// devices. It decides nothing: the package rule does.
package drbddev

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"clusd/internal/workload/drbd/rule"
)

const (
	statusFile  = "/proc/drbd"
	helperFile  = "/sys/module/drbd/parameters/usermode_helper"
	programPath = "/usr/sbin:/usr/bin:/sbin:/bin:/usr/local/sbin:/usr/local/bin"
)

var packages = map[string]string{
	"drbdsetup": "drbd-utils", "drbdmeta": "drbd-utils", "drbdadm": "drbd-utils",
	"modprobe": "kmod", "wipefs": "util-linux", "mkfs.ext4": "e2fsprogs", "mkfs.xfs": "xfsprogs",
	"resize2fs": "e2fsprogs", "xfs_growfs": "xfsprogs",
}

func findProgram(name string) (string, error) {
	for _, dir := range filepath.SplitList(programPath) {
		if path, err := exec.LookPath(filepath.Join(dir, name)); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("%s is missing: install %s", name, packages[name])
}

// run returns the standard output of a program. The program inherits lock, which may be nil. When
// ctx ends, run kills it and does not wait, because it may hang on a dead disk.
func run(ctx context.Context, lock *os.File, name string, args ...string) (string, error) {
	path, err := findProgram(name)
	if err != nil {
		return "", err
	}
	var out, complaint bytes.Buffer
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Env, cmd.Dir, cmd.Stdout, cmd.Stderr = []string{"LC_ALL=C", "PATH=" + programPath}, "/", &out, &complaint
	if lock != nil {
		cmd.ExtraFiles = []*os.File{lock}
	}
	if err = cmd.Start(); err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	select {
	case <-ctx.Done():
		return "", fmt.Errorf("%s does not end: %w", name, context.Cause(ctx))
	case err = <-ended:
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", name, err, strings.Join(strings.Fields(complaint.String()), " "))
	}
	return out.String(), nil
}

// Prepare loads the module, and checks that this machine has a DRBD that clusd can use.
func Prepare(ctx context.Context) error {
	_, missing := findProgram("drbdsetup")
	return errors.Join(missing, loadModule(ctx))
}

func loadModule(ctx context.Context) error {
	text, err := os.ReadFile(statusFile)
	if err != nil {
		if _, err = run(ctx, nil, "modprobe", "drbd"); err == nil {
			text, err = os.ReadFile(statusFile)
		}
	}
	if err != nil {
		return fmt.Errorf("the kernel module drbd is missing (%w): use a kernel that has it, such as Debian's standard one", err)
	}
	helper, err := os.ReadFile(helperFile)
	if err != nil {
		return err
	}
	return checkModule(string(text), strings.TrimSpace(string(helper)))
}

// checkModule refuses an untested version, and a helper that could thaw a frozen primary.
func checkModule(status, helper string) error {
	if version, _, _ := strings.Cut(strings.TrimPrefix(status, "version: "), " "); !strings.HasPrefix(version, "8.4.") {
		return fmt.Errorf("the module drbd has version %s, and clusd was tested with 8.4 only: use a kernel that has its own, such as Debian's standard one", version)
	}
	if name := filepath.Base(helper); name != "drbdadm" && name != "true" {
		return fmt.Errorf("the module drbd has usermode_helper=%s: set it to /sbin/drbdadm", helper)
	}
	return nil
}

// ReadStatus returns the state of a device. It never waits for a disk or the network.
func ReadStatus(minor uint32) (rule.Status, rule.Counters, error) {
	text, err := os.ReadFile(statusFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return rule.Status{}, rule.Counters{}, err
	}
	return rule.ParseStatus(string(text), minor)
}
