package node

import (
	"github.com/rs/zerolog"

	"clusd/cmd/clusd/internal/buildinfo"
	"clusd/cmd/clusd/internal/config"
	"clusd/internal/frontend/recorder"
	"clusd/internal/winproto/refusal"
)

// WindowsReport returns the output of clusd windows-report for a node's refused requests.
func WindowsReport(c *config.Config, refusals *refusal.Log) refusal.Report {
	return refusal.Report{Version: buildinfo.Line(), Management: c.Management, Version2: c.Version2, Refused: refusals.Requests()}
}

// newRecorder returns the recorder of clients' calls, which is off until it follows a database.
func newRecorder(c *config.Config, refusals *refusal.Log, log zerolog.Logger) *recorder.Recorder {
	return recorder.New(recorder.Config{
		Dir: c.Dir, Node: c.NodeName, Logger: log,
		WindowsReport: func() refusal.Report { return WindowsReport(c, refusals) },
	})
}
