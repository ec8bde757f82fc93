package main

import "github.com/spf13/cobra"

func (a *app) showAlertCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "show NAME", Short: "Show a receiver of the cluster, without its secrets", Args: takes("NAME")}
	return a.shows(cmd, oneOf("alert receiver", listReceivers))
}
