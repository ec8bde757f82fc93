package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/api/access"
	"clusd/internal/api/control"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

func (a *app) tokenCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "token", Short: "Create, list and revoke tokens for the HTTP API", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	list := &cobra.Command{Use: "list", Short: "List the API tokens", Args: noArgs}
	show := &cobra.Command{Use: "show NAME", Short: "Show an API token, without its secret", Args: takes("NAME")}
	cmd.AddCommand(a.createTokenCommand(), a.shows(list, listTokens), a.shows(show, oneOf("API token", listTokens)), a.revokeTokenCommand())
	return cmd
}

func callTokens[Request, Reply any](c *client.Client, code control.JSON[Request, Reply], request Request, out *Reply) error {
	return ops.IfUnsupported(ops.Call(c, code, request, out), errors.New("the server does not offer API tokens: it needs a newer version of clusd"))
}

func listTokens(c *client.Client, _ []string) (view, error) {
	var list []access.Token
	err := callTokens(c, control.ListTokens, control.None{}, &list)
	t := &table{empty: "There are no API tokens.", columns: []column{
		{"NAME", "name", false},
		{"ACCOUNT", "account", false},
		{"ACCESS", "access", false},
		{"EXPIRES", "expires", false},
		{"CREATED BY", "createdBy", true},
	}}
	for i := range list {
		token := &list[i]
		expires := token.Expires.Format(time.RFC3339)
		if token.Expired {
			expires += " (expired)"
		}
		t.add(token.Name, token.Account, accessWord(token.Access), expires, token.CreatedBy)
	}
	return typedTable{t, list}, err
}

func (a *app) createTokenCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create an API token and print its secret", Args: takes("NAME"),
		Long: `Create an API token and print its secret, which cannot be shown again. A script sends it to the
HTTP API in the header "Authorization: Bearer SECRET". The token is read-only unless you pass --full.
It never has more access than its account.`,
	}
	dry := dryRun(cmd)
	account := cmd.Flags().String("account", "", "the account of the cluster that the token acts as (default: your own)")
	full := cmd.Flags().Bool("full", false, "let the token change the cluster")
	lifetime := cmd.Flags().Duration("lifetime", access.DefaultLifetime, "time until the token expires, such as 90d or 12h")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		r := access.TokenRequest{NewToken: access.NewToken{Name: args[0], Account: *account, Access: access.Read}, DryRun: *dry}
		if *full {
			r.Access = access.All
		}
		r.LifetimeSeconds = int64(*lifetime / time.Second)
		if err = r.Check(); err != nil {
			return exit.Usagef("%w", err)
		}
		var token access.Token
		lost := false
		err = a.run(cmd.Context(), func(c *client.Client) error {
			failed := callTokens(c, control.CreateToken, r, &token)
			lost = lost || client.Lost(failed)
			return failed
		})
		switch {
		case lost && client.Exists(err):
			return fmt.Errorf("the answer with the secret may have been lost: %w", err)
		case err != nil:
			return err
		case *dry:
			fmt.Fprintln(cmd.OutOrStdout(), "would create token", r.Name)
			return nil
		}
		// Also with -o name, which would otherwise lose the secret.
		secret := &document{token, token.Secret, func(s *screen, _ bool) { fmt.Fprintln(s, printable.String(token.Secret)) }}
		return secret.print(a.screen(cmd), a.format)
	}
	return cmd
}

func (a *app) revokeTokenCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "revoke NAME", Aliases: []string{"rm"}, Short: "End an API token at once, on all nodes", Args: takes("NAME")}
	dry := dryRun(cmd)
	yes := cmd.Flags().BoolP("yes", "y", false, "do not ask for confirmation")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*dry && !*yes {
			if err := confirm(cmd.Context(), fmt.Sprintf("Revoke the token %q?", args[0])); err != nil {
				return err
			}
		}
		r := access.TokenRequest{NewToken: access.NewToken{Name: args[0]}, DryRun: *dry}
		// A repetition after a lost answer reports a missing token, because the name may be mistyped.
		err := a.run(cmd.Context(), func(c *client.Client) error { return callTokens(c, control.RevokeToken, r, &access.Token{}) })
		if err == nil && *dry {
			fmt.Fprintln(cmd.OutOrStdout(), "would revoke token", printable.String(r.Name))
		}
		return err
	}
	return cmd
}
