package cli

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/transport/api/shape"
)

// CompletionTimeout bounds what a completion may ask the server: a shell must not hang on a tab.
const CompletionTimeout = time.Second

// CompleteProjects completes project slugs.
func (o *Options) CompleteProjects() cobra.CompletionFunc {
	return o.CompleteFrom("/projects", func(r Completable) (string, string) { return r.Slug, r.Name })
}

// CompleteEach completes each argument by its own completion, and those beyond them not at all.
func CompleteEach(each ...cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) >= len(each) {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return each[len(args)](cmd, args, prefix)
	}
}

// CompleteFrom completes names that a list route tells.
func (o *Options) CompleteFrom(path string, name func(Completable) (word, about string)) cobra.CompletionFunc {
	return completeRows(func(ctx context.Context, rows any) error { return o.Client().Get(ctx, path, nil, rows) }, name)
}

// CompleteInProject is CompleteFrom for a list of the project.
func (o *Options) CompleteInProject(list string, name func(Completable) (word, about string)) cobra.CompletionFunc {
	return completeRows(func(ctx context.Context, rows any) error {
		s := o.Scope(ctx)
		return s.Get(ctx, s.Path(list), nil, rows)
	}, name)
}

func completeRows(get func(ctx context.Context, rows any) error, name func(Completable) (word, about string)) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(cmd.Context(), CompletionTimeout)
		defer cancel()
		var rows []Completable
		if err := get(ctx, &rows); err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		var words []string
		for _, r := range rows {
			if word, about := name(r); strings.HasPrefix(word, prefix) {
				words = append(words, OneLine(word)+"\t"+OneLine(about))
			}
		}
		return words, cobra.ShellCompDirectiveNoFileComp
	}
}

// Completable is what completions read of the rows of any list.
type Completable struct {
	Name         string      `json:"name"`
	Slug         string      `json:"slug"`
	Description  string      `json:"description"`
	Status       string      `json:"status"`
	Email        string      `json:"email"`
	ConnectionID string      `json:"connection_id"`
	Agent        shape.Named `json:"agent"`
	State        string      `json:"state"`
}

// CompleteRooms completes room names.
func (o *Options) CompleteRooms() cobra.CompletionFunc {
	return o.CompleteFrom("/rooms", func(r Completable) (string, string) { return r.Name, r.Description })
}

// CompletePeople completes users' email addresses.
func (o *Options) CompletePeople() cobra.CompletionFunc {
	return o.CompleteFrom("/people", func(r Completable) (string, string) { return r.Email, r.Name })
}

// Words completes one of some fixed words.
func Words(words ...string) cobra.CompletionFunc {
	return cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp)
}

// NameVar adds a flag that names something, with its completion.
func NameVar(cmd *cobra.Command, into *string, name, usage string, complete cobra.CompletionFunc) {
	cmd.Flags().StringVar(into, name, "", usage)
	_ = cmd.RegisterFlagCompletionFunc(name, complete) // it exists
}
