package main

import (
	"encoding/json"
	"io"
	"maps"

	"github.com/spf13/cobra"

	"clusd/cmd/clusctl/internal/module"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
)

const sameVersion = "install the same version of clusctl and the module, and start PowerShell again"

// moduleOperation reads its request as JSON from the standard input of a command.
type moduleOperation func(cmd *cobra.Command) error

// moduleCommand serves the PowerShell module. The module starts "module serve", and runs all other
// commands inside that process, so that no value appears among the arguments of a process.
func (a *app) moduleCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "module OPERATION", Short: "Serve the PowerShell module of the same version", Hidden: true, Args: takes("OPERATION")}
	dryRun(cmd)
	cmd.Flags().BoolP("yes", "y", true, "the module has asked for confirmation")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		all := map[string]moduleOperation{"serve": a.serveModule, "this-node": a.printThisNode, "set": a.setForModule}
		maps.Copy(all, a.verbOperations())
		maps.Copy(all, a.serviceOperations())
		maps.Copy(all, a.featureOperations())
		maps.Copy(all, a.storeOperations())
		if operation := all[args[0]]; operation != nil {
			return operation(cmd)
		}
		return exit.Usagef("there is no operation %q: %s", args[0], sameVersion)
	}
	return cmd
}

func decodeRequest(in io.Reader, request any) error {
	decoder := json.NewDecoder(in)
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(request); err != nil {
		return exit.Usagef("read the request: %w: %s", err, sameVersion)
	}
	return nil
}

// decoded returns an operation that gets its request decoded.
func decoded[Request any](do func(*cobra.Command, *Request) error) moduleOperation {
	return func(cmd *cobra.Command) error {
		request := new(Request)
		if err := decodeRequest(cmd.InOrStdin(), request); err != nil {
			return err
		}
		return do(cmd, request)
	}
}

// answering returns an operation that connects, and prints the result of do as JSON. It calls do
// again if the connection is lost. With --dry-run it prints the forecast instead.
func answering[Request, Result any](a *app, do func(*client.Client, *Request) (Result, error)) moduleOperation {
	return decoded(func(cmd *cobra.Command, request *Request) error {
		return a.change(cmd, "", func(c *client.Client, out io.Writer, dry bool) error {
			if dry {
				return nil
			}
			result, err := do(c, request)
			if err != nil {
				return err
			}
			return encodeJSON(out, "", result)
		})
	})
}

// setForModule sets properties. The module shows the warnings as its own.
func (a *app) setForModule(cmd *cobra.Command) error {
	return answering(a, func(c *client.Client, r *module.SetRequest) (bool, error) {
		later, warnings, err := module.Set(c, r)
		if err == nil {
			printWarnings(cmd, warnings)
		}
		return later, err
	})(cmd)
}
