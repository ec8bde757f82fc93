package backup

import (
	_ "embed" // for the script
	"fmt"
	"path/filepath"
	"strings"

	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
)

const scriptFile = "archive"

//go:embed archive.sh
var archiveScript string

// ShellWords quotes words for sh.
func ShellWords(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return strings.Join(quoted, " ")
}

// ownCommandLine returns a line of sh that runs an archive_command as PostgreSQL would, for the path
// $1 and the name $2.
func ownCommandLine(command string) string {
	return "/bin/sh -c " + strings.NewReplacer("%%", "%", "%p", `'"$1"'`, "%f", `'"$2"'`).Replace(ShellWords(command))
}

// bypassesScript reports whether the servers archive in a way that clusd cannot.
func (a *archivist) bypassesScript() bool {
	return a.own.library != "" || standbysArchive(a.own.parameters)
}

// prepareScript lets clusd call the script itself. It needs no room on the disk of the data.
func (a *archivist) prepareScript(now *situation, w *pgwal.Listing) error {
	if err := pgdata.EnsureDirectories(a.work); err != nil {
		return err
	}
	return a.writeScript(now, w, a.ledger.Place != "" && now.config.Repository.Location != "")
}

// writeScript brings the archive_command up to date. A database's first repository gets WAL only
// once it has been set up, so that a mistake in its name fills no disk.
func (a *archivist) writeScript(now *situation, w *pgwal.Listing, toRepository bool) error {
	repository, own := ":", ":"
	if toRepository {
		b := a.s.toolOf(now, a.work)
		if err := b.Configure(); err != nil {
			return err
		}
		repository = ShellWords(b.Command(b.StanzaFlag(), "archive-push")...) + ` "$1"`
	}
	switch {
	case a.own.command != "":
		own = ownCommandLine(a.own.command)
	case a.own.on && !toRepository:
		own = "echo archive_mode is on, but archive_command is empty; false"
	}
	return a.work.Write(scriptFile, fmt.Sprintf(
		"to_repository() { %s; }\nto_own_archive() { %s; }\ntimeline=%08X receipt_prefix=%s receipt=%s aside=%s work=%s\n%s",
		repository, own, w.History.Timeline, ShellWords(a.ledger.receiptPrefix()), ShellWords(filepath.Join(a.state.Path(), receiptFile)),
		ShellWords(a.s.asideDirectory(a.ledger.Epoch).Path()), ShellWords(a.work.Path()), archiveScript))
}
