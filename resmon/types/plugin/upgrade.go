package plugin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"clusd/internal/host/atomicfile"
)

// upgradeDLL is CLUSCTL_RESOURCE_UPGRADE_DLL ([MS-CMRP] 3.1.4.3.1.27): the input is the path of the
// new program on this node.
const upgradeDLL = 0x014000ba

// upgrade handles upgradeDLL and returns a Win32 code.
func (c *code) upgrade(ctx context.Context, file string) uint32 {
	const notFound, badFormat, invalidParameter = 2, 11, 87
	if !filepath.IsAbs(file) || filepath.Base(file) != filepath.Base(c.file) {
		return invalidParameter // the specified result for a different file name
	}
	switch err := c.replace(ctx, file); {
	case errors.Is(err, os.ErrNotExist):
		return notFound
	case err != nil:
		fmt.Fprintf(os.Stderr, "%s was rejected as an upgrade of %s: %v\n", file, c.file, err) // into clusd's log
		return badFormat
	}
	return 0
}

// replace replaces the executable with another one of the same type. Running resources keep the old
// one until they next come online.
func (c *code) replace(ctx context.Context, file string) error {
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	kind, _, err := describe(ctx, executable{file, info})
	if err != nil {
		return err
	}
	if kind.Name != c.info.Name {
		return fmt.Errorf("%s is the type %q, not %q", file, kind.Name, c.info.Name)
	}
	from, err := os.Open(file)
	if err != nil {
		return err
	}
	defer from.Close() //nolint:errcheck // only read
	return atomicfile.Options{Mode: 0o755, Concurrent: true}.Stream(c.file, func(to *os.File) error {
		_, failed := io.Copy(to, from)
		return failed
	})
}
