package main

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/frontend/ops"
	"clusd/internal/text/usertext"
	"clusd/opnums/client"
)

// completeTimeout limits how long the shell waits for completions.
const completeTimeout = 3 * time.Second

// complete returns a function that completes argument i with the names of objects of classes[i].
func (a *app) complete(classes ...*client.Class) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) >= len(classes) || classes[len(args)] == nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return a.namesLike(cmd.Context(), classes[len(args)], typed), cobra.ShellCompDirectiveNoFileComp
	}
}

// namesLike returns the object names that start with typed. It ignores errors and never prompts for
// a password, because the shell is waiting.
func (a *app) namesLike(ctx context.Context, class *client.Class, typed string) []string {
	var names []string
	if ctx == nil {
		ctx = context.Background()
	}
	ctx, cancel := context.WithTimeout(ctx, completeTimeout)
	defer cancel()
	a.quiet = true
	_ = a.run(ctx, func(c *client.Client) (err error) {
		names, err = c.Names(class)
		return err
	})
	return slices.DeleteFunc(names, func(n string) bool { return !completes(n, typed) })
}

// completes reports whether name is a completion of typed. A name with control characters never
// is, because the shell would print it as it is.
func completes(name, typed string) bool {
	return strings.HasPrefix(strings.ToLower(name), strings.ToLower(typed)) && !strings.ContainsFunc(name, usertext.Unsafe)
}

// completeFlag completes the value of a flag with object names.
func (a *app) completeFlag(cmd *cobra.Command, flag string, class *client.Class) {
	_ = cmd.RegisterFlagCompletionFunc(flag, func(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		return a.namesLike(cmd.Context(), class, typed), cobra.ShellCompDirectiveNoFileComp
	})
}

// completeProperties completes the object's name and then the names of its properties.
func (a *app) completeProperties(class *client.Class) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 && class != client.Clusters {
			return a.namesLike(cmd.Context(), class, typed), cobra.ShellCompDirectiveNoFileComp
		}
		var names []string
		ctx, cancel := context.WithTimeout(cmd.Context(), completeTimeout)
		defer cancel()
		a.quiet = true
		_ = a.run(ctx, func(c *client.Client) error {
			return ops.OnObject(c, class, args, func(o *client.Object, _ []string) error {
				have, known, err := ops.KnownProperties(o)
				for _, p := range append(have, known...) {
					if !p.ReadOnly && completes(p.Name, typed) {
						names = append(names, p.Name+"=")
					}
				}
				return err
			})
		})
		return names, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
	}
}
