package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"clusd/internal/frontend/exit"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

// jsonError describes a failed command to a program that runs clusctl.
type jsonError struct {
	Message  string `json:"message"`
	ExitCode int    `json:"exitCode"`
	Win32    uint32 `json:"win32,omitempty"` // 0: the cluster has sent no code
}

// printFailure prints the error of a command. With CLUSCTL_JSON_ERRORS=1, a line of JSON follows.
func (a *app) printFailure(w io.Writer, err error) {
	failure := describeFailure(err)
	fmt.Fprintln(w, "clusctl:", strings.ReplaceAll(failure.Message, "\n", "\n  "))
	if a.getenv("CLUSCTL_JSON_ERRORS") != "1" {
		return
	}
	_ = json.NewEncoder(w).Encode(map[string]*jsonError{"error": failure}) // nobody is left to tell
}

func describeFailure(err error) *jsonError {
	status, _ := errors.AsType[client.Status](err)
	return &jsonError{printable.Lines(err.Error()), exit.Code(err), uint32(status)}
}
