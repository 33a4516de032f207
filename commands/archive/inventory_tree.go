package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/fault"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newInventoryTreeCommand(opts *cli.Options) *cobra.Command {
	var (
		fresh   freshness
		limit   int
		entries string
	)
	cmd := &cobra.Command{
		Use:   "tree DAEMON RESOURCE",
		Short: "List the files of a resource",
		Long: `List the files of a resource. RESOURCE is its id, its exact name, or a unique part of its name.

The number before a file is its index, which --indices of jobs takes. Unusual entries follow the files, each with its reason: names that
are not plain text, links that point outside, and what cannot be transferred, such as sockets and unreadable files.`,
		Example: `  signalbox inventory tree nas ubuntu-24.04
  signalbox inventory tree nas ubuntu-24.04 --rescan --json`,
		ValidArgsFunction: cli.CompleteEach(completeResources(opts), completeResources(opts)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if limit < 1 {
				return cli.Usagef("--limit: must be at least 1, got %d", limit)
			}
			ctx := cmd.Context()
			c, daemon, err := findDaemon(ctx, opts, args[0])
			if err != nil {
				return err
			}
			resource, err := findResource(ctx, opts, c, daemon, args[1], fresh.wait)
			if err != nil {
				return err
			}
			ask := shape.InventoryRequest{Scope: "content_tree", Resource: resource.ID}
			if err := fresh.ask(ctx, opts, c, daemon, ask); err != nil {
				return err
			}
			tree, err := readTree(ctx, c, daemon, resource, entries, limit)
			if fault.Is(err, fault.NotFound) && !fresh.rescan {
				if _, err := askInventory(ctx, opts, c, daemon, ask, fresh.wait); err != nil {
					return err
				}
				tree, err = readTree(ctx, c, daemon, resource, entries, limit)
			}
			if err != nil {
				return err
			}
			doc, err := tree.shown()
			if err != nil {
				return err
			}
			return opts.Print(cli.Doc("tree", doc), func() error {
				if entries == "noted" {
					return showNoted(opts, tree)
				}
				if err := showContent(opts, tree); err != nil {
					return err
				}
				noted, err := readTree(ctx, c, daemon, resource, "noted", limit)
				if err != nil || len(noted.files) == 0 {
					return err
				}
				opts.Out.Text("")
				return showNoted(opts, noted)
			})
		},
	}
	fresh.add(cmd)
	selections := []string{"files", "noted", "all"}
	cli.OneOfVar(cmd, &entries, "entries", selections,
		"what to list: files (the default), noted (unusual entries only), all (directories too)")
	cmd.Flags().IntVar(&limit, "limit", 1000, "maximum number of files; pages are fetched as needed")
	return cmd
}

// tree is a content tree of all pages that were asked for.
type tree struct {
	first cli.Record[treeDoc]
	files []cli.Record[shape.File]
	next  *string
}

// shown is the tree as one document: the fields of its first page and all files.
func (t *tree) shown() (map[string]any, error) {
	fields := map[string]json.RawMessage{}
	if err := json.Unmarshal(t.first.Raw, &fields); err != nil {
		return nil, fmt.Errorf("read tree: %w", err)
	}
	doc := make(map[string]any, len(fields))
	for name, value := range fields {
		doc[name] = value
	}
	doc["files"], doc["next_cursor"] = cli.NonNil(t.files), t.next
	return doc, nil
}

var errTreeMoved = errors.New("the content changed while it was being read; try again")

func readTree(ctx context.Context, c *cli.Client, daemon, resource shape.Named, entries string, limit int) (*tree, error) {
	path := cli.APIPath("daemons", daemon.ID, "tree")
	for range 3 { // a tree that is replaced between two pages is read from its beginning
		t := &tree{}
		query := shape.TreeQuery{Resource: resource.ID, Entries: entries}
		again := false
		for {
			query.Limit = int64(min(limit-len(t.files), 500))
			var p cli.Record[treeDoc]
			if err := c.Get(ctx, path, bind.Values(query), &p); err != nil {
				if again = len(t.files) > 0 && (fault.Is(err, fault.Conflict) || fault.Is(err, fault.Stale)); again {
					break
				}
				return nil, err
			}
			if len(t.files) == 0 {
				t.first = p
			}
			t.files, t.next = append(t.files, p.V.Files...), p.V.NextCursor
			if t.next == nil || len(p.V.Files) == 0 || len(t.files) >= limit {
				return t, nil
			}
			query.Cursor = *t.next
		}
	}
	return nil, errTreeMoved
}

func showContent(o *cli.Options, t *tree) error {
	d := &t.first.V
	torrent := "none"
	if d.MetaVersion != nil {
		torrent = "version " + cli.Itoa(*d.MetaVersion)
		if d.PieceBytes != nil {
			torrent += ", pieces of " + SizeText(*d.PieceBytes)
		}
		if !d.MetainfoAvailable {
			torrent += ", its file is not available"
		}
	}
	err := o.Out.Facts([2]string{"name", d.Name}, [2]string{"id", d.ResourceID}, [2]string{"state", words(d.BackendState)},
		[2]string{"size", SizeText(d.LogicalBytes)}, [2]string{"on disk", SizeText(d.AllocatedBytes)}, [2]string{"files", cli.Itoa(d.FileCount)},
		[2]string{"torrent", torrent}, [2]string{"infohash v1", cli.Text(d.Identity.InfohashV1)}, [2]string{"infohash v2", cli.Text(d.Identity.InfohashV2)},
		[2]string{"tree fingerprint", cli.Text(d.Identity.TreeFingerprint)}, [2]string{"revision", d.ContentRevision},
		[2]string{"shares files with", strings.Join(d.SharedWith, ", ")}, [2]string{"as of", o.Out.When(&d.FetchedAt)})
	if err != nil {
		return err
	}
	o.Out.Text("")
	rows := make([][]string, 0, len(t.files))
	for _, f := range t.files {
		rows = append(rows, []string{cli.Itoa(f.V.Index), SizeText(f.V.LogicalBytes), fileState(&f.V), f.V.Path})
	}
	if err := o.Out.Table([]string{"INDEX", "SIZE", "STATE", "PATH"}, rows); err != nil {
		return err
	}
	if t.next != nil {
		o.Out.Say("there are more files; --limit shows more")
	}
	return nil
}

// showNoted lists odd entries with their reasons.
func showNoted(o *cli.Options, t *tree) error {
	rows := make([][]string, 0, len(t.files))
	for _, f := range t.files {
		rows = append(rows, []string{f.V.Path, cli.YesNo(f.V.Kind != "uncarried"), cli.Text(f.V.Note)})
	}
	if err := o.Out.Table([]string{"ODD ENTRY", "CARRIED", "NOTE"}, rows); err != nil {
		return err
	}
	if t.next != nil {
		o.Out.Say("there are more unusual entries; --limit shows more")
	}
	return nil
}

func fileState(f *shape.File) string {
	state := "complete"
	switch {
	case f.Kind == "directory", f.Kind == "uncarried":
		return f.Kind
	case f.Kind != "regular":
		state = f.Kind
	case f.CompletedBytes < f.LogicalBytes:
		state = percent(float64(f.CompletedBytes)/float64(f.LogicalBytes)) + " there"
	}
	if !f.Selected {
		state += ", not selected"
	}
	if f.Sparse {
		state += ", sparse"
	}
	return state
}

// treeDoc keeps the bytes of its files for --json.
type treeDoc struct {
	shape.ResourceTree
	Files []cli.Record[shape.File] `json:"files"`
}
