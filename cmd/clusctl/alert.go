package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"clusd/internal/api/alert"
	"clusd/internal/api/control"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

func (a *app) alertCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "alert", Aliases: []string{"alerts"}, Short: "Send the cluster's events by mail, to a webhook or to a script", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	list := &cobra.Command{Use: "list", Aliases: []string{"ls"}, Short: "List the cluster's receivers, without their secrets", Args: noArgs}
	cmd.AddCommand(a.setAlertCommand(), a.shows(list, listReceivers), a.showAlertCommand(), a.removeAlertCommand(), a.testAlertCommand())
	return cmd
}

func callAlerts[Request, Reply any](c *client.Client, code control.JSON[Request, Reply], request Request, out *Reply) error {
	return ops.IfUnsupported(ops.Call(c, code, request, out), errors.New("the server has no alert receivers: it needs a newer version of clusd"))
}

func listReceivers(c *client.Client, _ []string) (view, error) {
	var list []alert.Summary
	err := callAlerts(c, control.ListReceivers, control.None{}, &list)
	t := &table{empty: "The cluster has no alert receivers. Those in clusd.yaml are not listed.", columns: []column{
		{"NAME", "name", false}, {"KIND", "kind", false}, {"EVENTS", "events", false}, {"TARGET", "target", false}, {"FORMAT", "format", true},
	}}
	for _, r := range list {
		events := "all"
		if r.ProblemsOnly {
			events = "problems"
		}
		t.add(r.Name, r.Kind, events, r.Target, string(r.Format))
	}
	return typedTable{t, list}, err
}

func (a *app) setAlertCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set NAME", Short: "Add a receiver, or replace all its settings",
		Long: `Add a receiver, or replace all its settings. Pass --webhook, --script or --smtp.
The URL of a webhook and the password of --smtp-user are secrets. They come from --file, from a
prompt on a terminal, or else from standard input.`,
	}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 { // the message must not repeat a URL
			return exit.Usagef("%s takes NAME, and reads a URL or password from --file, a prompt or standard input", cmd.CommandPath())
		}
		return nil
	}
	var r alert.Request
	var mail alert.Mail
	flags, dry := cmd.Flags(), dryRun(cmd)
	webhook := flags.Bool("webhook", false, "post each event to a URL")
	format := flags.String("format", "", "the body of a webhook: slack, teams or alertmanager (default: the event as JSON)")
	file := flags.String("file", "-", "file with the URL or the password; - is standard input")
	flags.StringVar(&r.Script, "script", "", "run this program for each event; every node needs it")
	flags.StringVar(&mail.Server, "smtp", "", "send mail through this server, as HOST:PORT")
	flags.StringVar(&mail.TLS, "smtp-tls", "", "starttls, tls or none (default: tls at port 465, otherwise starttls)")
	flags.StringVar(&mail.User, "smtp-user", "", "log in at the server as this user")
	flags.StringVar(&mail.From, "from", "", "the sender of the mail")
	flags.StringSliceVar(&mail.To, "to", nil, "the recipients of the mail")
	flags.BoolVar(&r.ProblemsOnly, "problems-only", false, "send only the problems that status shows, and unplanned incidents")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		r.Name = args[0]
		r.DryRun = *dry
		r.Format = alert.Format(strings.ToLower(*format))
		if cmp.Or(mail.Server, mail.TLS, mail.User, mail.From) != "" || mail.To != nil {
			r.Mail = &mail
		}
		if err := completeReceiver(cmd, &r.Receiver, *webhook, *file); err != nil {
			return exit.With(exit.Usage, err)
		}
		err := a.run(cmd.Context(), func(c *client.Client) error { return setReceiver(c, r) })
		if summary := r.Summary(); err == nil && *dry {
			fmt.Fprintf(cmd.OutOrStdout(), "would set receiver %s to %s %s\n", r.Name, summary.Kind, printable.String(summary.Target))
		}
		return err
	}
	return a.plain(cmd)
}

// setReceiver rehearses a request with a format first, because an older server would ignore that.
func setReceiver(c *client.Client, r alert.Request) error {
	var reply int
	if r.Format != alert.OwnFormat {
		err := callAlerts(c, control.SetReceiver, alert.Request{Receiver: r.Receiver, DryRun: true}, &reply)
		if err == nil && reply != alert.FormatStored {
			return errors.New("the server has no formats of webhooks: it needs a newer version of clusd")
		}
		if err != nil || r.DryRun {
			return err
		}
	}
	return callAlerts(c, control.SetReceiver, r, &reply)
}

// completeReceiver reads the secret that a receiver needs, and checks the result.
func completeReceiver(cmd *cobra.Command, r *alert.Receiver, webhook bool, file string) (err error) {
	switch {
	case webhook:
		r.Webhook, err = secretValue(cmd, file, "the URL")
		r.Webhook = strings.TrimSpace(r.Webhook)
	case r.Mail != nil && r.Mail.User != "":
		r.Mail.Password, err = secretValue(cmd, file, "the SMTP password")
	case file != "-":
		return errors.New("--file needs --webhook or --smtp-user")
	}
	return cmp.Or(err, r.Check())
}

func (a *app) removeAlertCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "rm NAME", Aliases: []string{"remove"}, Short: "Remove a receiver", Args: takes("NAME")}
	dry := dryRun(cmd)
	yes := cmd.Flags().BoolP("yes", "y", false, "do not ask for confirmation")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		r := alert.Request{Receiver: alert.Receiver{Name: args[0]}, DryRun: true}
		remove := func(c *client.Client) error { return callAlerts(c, control.RemoveReceiver, r, new(int)) }
		if err := a.run(cmd.Context(), remove); err != nil {
			return err
		}
		if *dry {
			fmt.Fprintln(cmd.OutOrStdout(), "would remove receiver", alert.ShownName(r.Name))
			return nil
		}
		if !*yes {
			if err := confirm(cmd.Context(), fmt.Sprintf("Remove the receiver %q? It gets no more alerts.", r.Name)); err != nil {
				return err
			}
		}
		r.DryRun = false
		return a.run(cmd.Context(), remove)
	}
	return a.plain(cmd)
}

func (a *app) testAlertCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "test [NAME]", Short: "Send a test event from every node, and show the results", Args: upTo("NAME"),
		Long: `Send a test event to one receiver, or to all, including those in clusd.yaml. Every node that is up
sends one, because any of them may lead later. A success clears the receiver's problem in status.`,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var request alert.Test
		if len(args) > 0 {
			request.Receiver = args[0]
		}
		var results []alert.Result
		err := a.run(cmd.Context(), func(c *client.Client) error { return callAlerts(c, control.TestReceivers, request, &results) })
		if err != nil {
			return err
		}
		t := &table{columns: []column{{"RECEIVER", "receiver", false}, {"FROM", "node", false}, {"RESULT", "result", false}}}
		failed := 0
		for _, r := range results {
			if t.add(r.Receiver, r.Node, cmp.Or(r.Error, "accepted")); r.Error != "" {
				failed++
			}
		}
		if err = (typedTable{t, results}).print(a.screen(cmd), a.format); err != nil || failed == 0 {
			return err
		}
		return fmt.Errorf("%d of %d tests have failed", failed, len(results))
	}
	return cmd
}
