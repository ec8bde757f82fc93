package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"clusd/cmd/clusd/internal/logging"
	"clusd/internal/text/usertext"
)

// readLine reads a line from r. It returns early when ctx is done, as after Ctrl-C.
func readLine(ctx context.Context, r io.Reader) (string, error) {
	var line string
	var err error
	read := make(chan struct{})
	go func() {
		defer close(read)
		line, err = usertext.ReadLine(r)
	}()
	select {
	case <-read:
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return "", context.Cause(ctx)
	}
	return line, err
}

func readPassword(cmd *cobra.Command) (string, error) {
	return readSecret(cmd, "password", "password: ", "repeat password: ")
}

// readSecret shows each prompt in turn if standard input is a terminal, and requires equal answers.
// Otherwise it reads one line.
func readSecret(cmd *cobra.Command, what string, prompts ...string) (secret string, err error) {
	in, ok := cmd.InOrStdin().(*os.File)
	if !ok || !logging.IsTerminal(in) {
		secret, err = readLine(cmd.Context(), cmd.InOrStdin())
		if err != nil && !errors.Is(err, io.EOF) {
			return "", fmt.Errorf("read the %s: %w", what, err)
		}
		return secret, nil
	}
	for i, prompt := range prompts {
		line, err := promptSilently(cmd.Context(), in, cmd.ErrOrStderr(), prompt)
		switch {
		case err != nil:
			return "", fmt.Errorf("read the %s: %w", what, err)
		case i > 0 && line != secret:
			return "", fmt.Errorf("the %ss differ", what)
		}
		secret = line
	}
	return secret, nil
}

// promptSilently reads a line from a terminal with its echo off.
func promptSilently(ctx context.Context, tty *os.File, out io.Writer, prompt string) (string, error) {
	fd := int(tty.Fd())
	was, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	if err != nil {
		return "", err
	}
	silent := *was
	silent.Lflag &^= unix.ECHO
	if err = unix.IoctlSetTermios(fd, unix.TCSETSF, &silent); err != nil {
		return "", err
	}
	fmt.Fprint(out, prompt)
	line, err := readLine(ctx, tty)
	fmt.Fprintln(out)
	if back := unix.IoctlSetTermios(fd, unix.TCSETSF, was); err == nil {
		err = back
	}
	if err != nil {
		return "", err
	}
	return line, nil
}
