package backrest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path"

	"clusd/internal/workload/postgres/pgdata"
)

// This file handles single files of a repository, by names relative to it. pgBackRest reads and
// lists them. It has no documented command that writes or removes one, so clusd does that itself.

// Read returns a small file that clusd has written, or "" if it is missing.
func (b Tool) Read(ctx context.Context, name string) (string, error) {
	text, err := b.Ask(ctx, "repo-get", "--raw", "--ignore-missing", name)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 1 {
		return "", nil
	}
	return text, err
}

// File is an element of the output of pgbackrest repo-ls.
type File struct {
	Type string // such as file or path
	Time int64  // of the last change, in Unix time
	Size int64  // in bytes
}

// List returns the entries of a directory by name. A missing directory has none.
func (b Tool) List(ctx context.Context, dir string, flags ...string) (files map[string]File, err error) {
	text, err := b.Ask(ctx, append([]string{"repo-ls", "--output=json", dir}, flags...)...)
	if err != nil {
		return nil, err
	}
	if err = json.Unmarshal([]byte(text), &files); err != nil {
		return nil, fmt.Errorf("decode the list of the files in %s: %w", dir, err)
	}
	return files, nil
}

// writeFileScript replaces the file $2 of the directory $1 atomically and durably, through the
// temporary file $3. The modes are those of pgBackRest.
const writeFileScript = `set -e
umask 027
cd "$1"
mkdir -p "$(dirname "$2")"
trap 'rm -f "$3"' EXIT
cat >"$3"
sync "$3"
mv -f "$3" "$2"
sync . 2>/dev/null || true # some network file systems cannot sync a directory`

// Write creates or replaces a small file, which is not encrypted.
func (b Tool) Write(ctx context.Context, name, text string) (err error) {
	if bucket, dir := b.Repository.Bucket(); bucket != "" {
		err = requestS3(ctx, b.Repository, http.MethodPut, name, text)
	} else {
		_, err = b.output(ctx, text, "/usr/bin/env", "PATH="+os.Getenv("PATH"), "sh", "-c", writeFileScript, "sh", dir, name, name+"."+pgdata.NewID())
	}
	if err != nil {
		return fmt.Errorf("the account %s cannot write to %s: %w", b.Work.Owner().Name, b.Repository.Location, err)
	}
	return nil
}

// RemoveTree removes a directory with all its files, if it exists.
func (b Tool) RemoveTree(ctx context.Context, name string) error {
	if bucket, dir := b.Repository.Bucket(); bucket == "" {
		_, err := b.output(ctx, "", "/bin/rm", "-rf", "--one-file-system", path.Join(dir, name))
		return err
	}
	files, err := b.List(ctx, name, "--recurse")
	for file, about := range files {
		if err == nil && about.Type == "file" {
			err = requestS3(ctx, b.Repository, http.MethodDelete, path.Join(name, file), "")
		}
	}
	return err
}
