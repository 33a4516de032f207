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
func (o *Options) CompleteProjects(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
	ctx, cancel := context.WithTimeout(ContextOf(cmd), CompletionTimeout)
	defer cancel()
	c := o.Client()
	projects, err := ListProjects(ctx, c, false)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	var slugs []string
	for _, p := range projects {
		if strings.HasPrefix(p.V.Slug, prefix) {
			slugs = append(slugs, p.V.Slug+"\t"+OneLine(p.V.Name))
		}
	}
	return slugs, cobra.ShellCompDirectiveNoFileComp
}

// FirstArg completes the first argument only.
func FirstArg(complete cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return complete(cmd, args, prefix)
	}
}

// ContextOf returns the command's context, or the background context if it has none.
func ContextOf(cmd *cobra.Command) context.Context {
	if ctx := cmd.Context(); ctx != nil {
		return ctx
	}
	return context.Background()
}

// CompleteFrom completes names that a list route tells.
func (o *Options) CompleteFrom(path string, name func(Record[Completable]) (word, about string)) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(ContextOf(cmd), CompletionTimeout)
		defer cancel()
		c := o.Client()
		var rows []Record[Completable]
		if err := c.Get(ctx, path, nil, &rows); err != nil {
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
	Description  string      `json:"description"`
	Status       string      `json:"status"`
	Email        string      `json:"email"`
	ConnectionID string      `json:"connection_id"`
	Agent        shape.Named `json:"agent"`
	State        string      `json:"state"`
}

// CompleteRooms completes room names.
func (o *Options) CompleteRooms() cobra.CompletionFunc {
	return o.CompleteFrom("/rooms", func(r Record[Completable]) (string, string) { return r.V.Name, r.V.Description })
}

// CompletePeople completes users' email addresses.
func (o *Options) CompletePeople() cobra.CompletionFunc {
	return o.CompleteFrom("/people", func(r Record[Completable]) (string, string) { return r.V.Email, r.V.Name })
}
