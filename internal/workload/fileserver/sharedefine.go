package fileserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"clusd/internal/workload/tool"
)

// define enters the share in Samba's registry, in one step if it can. A client that asks for a half
// defined share, as clients do after a failover, is refused until its process of smbd reloads.
func (s *share) define(ctx context.Context, parameters, options []string, path string) error {
	// The path comes last. Samba serves no share without one, and checks access only when a client
	// connects.
	lines := slices.Concat(parameters, options, []string{path})
	if file := append([]string{"[" + s.name() + "]"}, lines...); len(options) == 0 && !slices.ContainsFunc(file, changesInFile) {
		return s.importFile(ctx, strings.Join(file, "\n")+"\n")
	}
	for _, line := range lines {
		name, value, _ := strings.Cut(hidingState(line), "=")
		if _, err := s.net(ctx, "setparm", s.name(), strings.TrimSpace(name), strings.TrimSpace(value)); err != nil {
			return fmt.Errorf("set %s: %w", line, err)
		}
	}
	_, _ = tool.Run(ctx, s.env, "smbcontrol", "-s", s.config(), "smbd", "reload-config") // it fails if no server runs
	return nil
}

// changesInFile reports whether Samba's parser of files would not take a line as it is.
func changesInFile(line string) bool {
	return strings.HasSuffix(line, `\`) || strings.Join(strings.Fields(line), " ") != strings.TrimSpace(line)
}

func (s *share) importFile(ctx context.Context, text string) error {
	file := filepath.Join(tool.MarkerDir, s.resource.ID+".conf")
	err := errors.Join(os.MkdirAll(tool.MarkerDir, 0o755), os.WriteFile(file, []byte(text), 0o600))
	if err == nil {
		_, err = s.net(ctx, "import", file, s.name()) // without the name, it would replace all shares
	}
	return errors.Join(err, os.RemoveAll(file))
}
