package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// settings are the variables that choose tests, or change what they do. A result counts only for
// runs with the same values.
var settings = strings.Fields(`UPDATE CASES CONSOLE_TIMEOUT_MS DISK FAILOVER_ROUNDS FAULTS_SEED GROUP_COUNT LEASE_MS LENGTH
	MUTANTS NODES PACEMAKER_CIBS PATIENCE PROGRAMS ROUNDS RPC_FUZZ RPC_FUZZ_SEED SEED SEEDS SEQUENCE SMBTORTURE SOAK TIMING`)

// programDirs have the built programs. git ignores them, but they are inputs like the source.
var programDirs = []string{"bin", ".cache/bin", ".cache/race"}

// inputs tells whether anything has changed on which the result of a job depends: its command, the
// settings, Go's version and flags, this program, and the files that the job has opened.
type inputs struct {
	settings string

	mu     sync.Mutex
	hashes map[fileVersion][]byte
}

// fileVersion identifies the content of a file during one run.
type fileVersion struct {
	path     string
	size     int64
	modified time.Time
}

func newInputs() (*inputs, error) {
	goSettings, err := output("go", "env", "GOVERSION", "GOFLAGS")
	if err != nil {
		return nil, err
	}
	words := slices.Compact(slices.Sorted(strings.FieldsSeq(goSettings))) // make repeats some flags
	for _, name := range settings {
		words = append(words, name+"="+os.Getenv(name))
	}
	queue, err := os.ReadFile("/proc/self/exe") // it builds the sandbox, and judges the result
	if err != nil {
		return nil, err
	}
	return &inputs{settings: fmt.Sprintf("%q %x", words, sha256.Sum256(queue)), hashes: map[fileVersion][]byte{}}, nil
}

// watchedDirectories returns the directories in which a job's inputs can be.
func watchedDirectories(source []string) []string {
	dirs := slices.Clone(programDirs)
	for _, path := range source {
		for path != "." {
			path = filepath.Dir(path)
			dirs = append(dirs, path)
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// digest returns a hash of a job's inputs, and the time of the latest change of a file. The files are
// those that the job has opened. If that is nil, the job depends on the whole source tree.
func (in *inputs) digest(j *job, files []string) (digest string, changed time.Time, err error) {
	if files == nil {
		if files, err = sourceFiles(); err != nil {
			return "", changed, err
		}
	}
	if j.tests != nil && j.tests.program != "" {
		files = append(slices.Clip(files), j.tests.program)
	}
	hash := sha256.New()
	fmt.Fprintf(hash, "%s %q %q\n", in.settings, j.args, j.env)
	for _, path := range files {
		info, missing := os.Stat(path)
		if missing != nil { // the job may have created it in its overlay
			fmt.Fprintf(hash, "%q is absent\n", path)
			continue
		}
		content, failed := in.content(path, info)
		if failed != nil {
			return "", changed, failed
		}
		fmt.Fprintf(hash, "%q %s %x\n", path, info.Mode(), content)
		if info.ModTime().After(changed) && !isGenerated(path, info) {
			changed = info.ModTime()
		}
	}
	return fmt.Sprintf("%.12x", hash.Sum(nil)), changed, nil
}

// isGenerated reports whether a directory has only the products of builds, which come and go during a
// run. A job that lists it does not depend on that list.
func isGenerated(path string, info fs.FileInfo) bool {
	return info.IsDir() && (path == ".cache" || slices.Contains(programDirs, path))
}

// content returns the hash of a file, or of the names in a directory.
func (in *inputs) content(path string, info fs.FileInfo) ([]byte, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	version := fileVersion{path, info.Size(), info.ModTime()}
	if known := in.hashes[version]; known != nil || isGenerated(path, info) {
		return known, nil
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close() //nolint:errcheck // nothing is written
	hash := sha256.New()
	if info.IsDir() {
		var names []string
		names, err = file.Readdirnames(0)
		slices.Sort(names)
		fmt.Fprintf(hash, "%q", names)
	} else {
		_, err = io.Copy(hash, file)
	}
	if err != nil {
		return nil, err
	}
	in.hashes[version] = hash.Sum(nil)
	return in.hashes[version], nil
}
