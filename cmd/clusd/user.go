package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/logging"
	"clusd/cmd/clusd/internal/node"
	"clusd/msrpc/auth"
)

func userCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "user",
		Short: "Local accounts: add, passwd, list, rm",
		Long: `Manage local accounts for clients that log on with NTLM. The accounts are stored
in users.json in the node's directory, as NT hashes and not as passwords. A running
node applies changes at once, and clusd audit shows who made them. Each node has
its own accounts: an account added on each node has a different SID on each,
unless the nodes have copies of the same users.json. On a terminal the commands
prompt for the password; otherwise they read the first line of standard input.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	path := configFlag(cmd.PersistentFlags())
	cmd.AddCommand(userAdd(path), userPasswd(path), userList(path), userRemove(path))
	return cmd
}

// withUsers calls fn with the accounts file of the configured node.
func withUsers(configPath string, fn func(*config.Config, *auth.Users) error) error {
	c, err := config.Load(configPath)
	if err != nil {
		return err
	}
	users, err := node.LoadUsers(c)
	if err != nil {
		return err
	}
	err = fn(c, users)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return exit.Errorf(exit.Access, "%s: %w", c.UsersFile(), err)
	case err != nil: // for example, the account already exists
		return fmt.Errorf("%s: %w", c.UsersFile(), err)
	}
	return nil
}

// changeUser is withUsers for commands that change an account. The node may be down, so the command
// itself writes the audit record that fn returns.
func changeUser(cmd *cobra.Command, configPath string, fn func(*auth.Users) (done string, err error)) error {
	return withUsers(configPath, func(c *config.Config, users *auth.Users) error {
		done, err := fn(users)
		if err != nil {
			return err
		}
		logging.New(c).AuditAccountChange(cmp.Or(os.Getenv("SUDO_USER"), "root"), "user "+cmd.Name(), done)
		return nil
	})
}

func userAdd(path *string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add NAME",
		Short: "Create an account with full rights or with the given groups",
		Args:  oneName,
	}
	groups := cmd.Flags().StringSlice("group", []string{auth.SIDAdministrators}, "SIDs of the account's groups")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := config.Load(*path)
		if err == nil && node.HasDatabase(c) { // the file may be lost
			err = node.CreateUsers(c)
		}
		if err != nil {
			return err
		}
		return changeUser(cmd, *path, func(users *auth.Users) (string, error) {
			password, err := readPassword(cmd)
			if err != nil {
				return "", err
			}
			account, err := users.Add(args[0], password, *groups)
			if err != nil {
				return "", err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "added %s, %s\n", account.Name, account.SID)
			return fmt.Sprintf("user %s added, with the groups %s", account.Name, strings.Join(account.Groups, ", ")), nil
		})
	}
	return cmd
}

func userPasswd(path *string) *cobra.Command {
	cmd := &cobra.Command{Use: "passwd NAME", Short: "Change a password", Args: oneName}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return changeUser(cmd, *path, func(users *auth.Users) (string, error) {
			password, err := readPassword(cmd)
			if err != nil {
				return "", err
			}
			return "password of user " + args[0] + " changed", users.SetPassword(args[0], password)
		})
	}
	return cmd
}

func userList(path *string) *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the accounts", Args: noArgs}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return withUsers(*path, func(_ *config.Config, users *auth.Users) error {
			list, err := users.List()
			if err != nil {
				return err
			}
			w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
			for _, a := range list {
				fmt.Fprintf(w, "%s\t%s\t%s", a.Name, a.SID, strings.Join(a.Groups, ","))
				if a.Disabled {
					fmt.Fprint(w, "\tdisabled")
				}
				fmt.Fprintln(w)
			}
			return w.Flush()
		})
	}
	return cmd
}

func userRemove(path *string) *cobra.Command {
	cmd := &cobra.Command{Use: "rm NAME", Short: "Delete an account", Args: oneName}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return changeUser(cmd, *path, func(users *auth.Users) (string, error) { return "user " + args[0] + " removed", users.Remove(args[0]) })
	}
	return cmd
}

// readLine reads a line from r. It returns early when ctx is done, as after Ctrl-C.
func readLine(ctx context.Context, r *bufio.Reader) (string, error) {
	var line string
	var err error
	read := make(chan struct{})
	go func() {
		defer close(read)
		line, err = r.ReadString('\n')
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
		secret, err = readLine(cmd.Context(), bufio.NewReader(cmd.InOrStdin()))
		if err != nil && !errors.Is(err, io.EOF) {
			return "", fmt.Errorf("read the %s: %w", what, err)
		}
		return strings.TrimRight(secret, "\r\n"), nil
	}
	r := bufio.NewReader(in)
	for i, prompt := range prompts {
		line, err := promptSilently(cmd.Context(), in, r, cmd.ErrOrStderr(), prompt)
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
func promptSilently(ctx context.Context, tty *os.File, r *bufio.Reader, out io.Writer, prompt string) (string, error) {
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
	line, err := readLine(ctx, r)
	fmt.Fprintln(out)
	if back := unix.IoctlSetTermios(fd, unix.TCSETSF, was); err == nil {
		err = back
	}
	if err != nil {
		return "", err
	}
	return strings.TrimRight(line, "\r\n"), nil
}
