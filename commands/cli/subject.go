package cli

import (
	"context"

	"github.com/spf13/cobra"
)

// Finder looks up what a user has typed. It also returns the client or scope that reaches what it has found.
type Finder[C, T any] = func(ctx context.Context, o *Options, arg string) (C, T, error)

// ByName finds the id of one of the kinds that Client.Find knows.
func ByName(kind string) Finder[*Client, string] {
	return func(ctx context.Context, o *Options, arg string) (*Client, string, error) {
		return o.Find(ctx, kind, arg)
	}
}

// InProject finds the id of one of the kinds that Scope.Resolve knows.
func InProject(kind string) Finder[*Scope, string] {
	return func(ctx context.Context, o *Options, arg string) (*Scope, string, error) {
		s := o.Scope(ctx)
		id, err := s.Resolve(ctx, kind, arg)
		return s, id, err
	}
}

// RunOn makes the RunE of a command about what its first argument names. run gets all the arguments.
func RunOn[C, T any](o *Options, find Finder[C, T], run func(context.Context, C, T, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		c, found, err := find(cmd.Context(), o, args[0])
		if err != nil {
			return err
		}
		return run(cmd.Context(), c, found, args)
	}
}
