package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// settings are the variables that choose tests, or change what they do. A result counts only for
// runs with the same values.
var settings = strings.Fields(`TESTFLAGS PKG TAGS FUZZ TIME CLUSD_BIN UPDATE
	DISK FAILOVER_ROUNDS FAULTS_SEED GROUP_COUNT LEASE_MS MUTANTS NODES PATIENCE PROGRAMS ROUNDS
	RPC_FUZZ RPC_FUZZ_SEED SEED SEEDS SEQUENCE SMBTORTURE SOAK TIMING`)

// fingerprint identifies the settings, Go's version and flags, and the source tree in the current
// directory. It covers every file that git does not ignore, and a commit does not change it.
func fingerprint() (string, error) {
	goSettings, err := output("go", "env", "GOVERSION", "GOFLAGS")
	if err != nil {
		return "", err
	}
	hash := sha256.New()
	fmt.Fprintln(hash, goSettings)
	for _, name := range settings {
		fmt.Fprintf(hash, "%s=%q\n", name, os.Getenv(name))
	}
	files, err := output("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	if err != nil {
		return "", err
	}
	for _, path := range slices.Sorted(strings.SplitSeq(strings.TrimSuffix(files, "\x00"), "\x00")) {
		// git also lists a deleted file, until the deletion is staged.
		if err := describeFile(hash, path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	return fmt.Sprintf("%.8x", hash.Sum(nil)), nil
}

// describeFile writes the path, mode and content of a file or symbolic link.
func describeFile(w io.Writer, path string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	var content []byte
	var target string
	switch {
	case info.Mode().IsRegular():
		content, err = os.ReadFile(path)
	case info.Mode().Type() == fs.ModeSymlink:
		target, err = os.Readlink(path)
	}
	fmt.Fprintf(w, "%q %s %q %x\n", path, info.Mode(), target, sha256.Sum256(content))
	return err
}

// output runs a program and returns its standard output.
func output(name string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command(name, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", name, args[0], err, strings.TrimSpace(stderr.String()))
	}
	return string(out), nil
}
