package archive

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/snapshot"
	"signalbox/appliance/archive/snapshot/history"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newSnapshotsExtractCommand(opts *cli.Options) *cobra.Command {
	var asOf, into string
	cmd := &cobra.Command{
		Use:   "extract PATH [INSIDE...] --into DIRECTORY",
		Short: "Copy the files of a snapshot into another directory",
		Long: `Copy the files of a snapshot into another directory, with their attributes. Each file is checked against its hash. Without --as-of
you get the last backup, or the last version of a deleted file.` + backupPathHelp + `

INSIDE names files or folders below PATH. They keep their paths in the backup. Nothing is overwritten: those paths must be free, and a
whole backup needs a new or empty directory. If something is damaged, the rest is extracted, and the exit code is 1.`,
		Example: `  signalbox snapshots extract /mnt/backup/desk/Documents --as-of yesterday --into ~/recovered
  signalbox snapshots extract /mnt/backup/desk/Documents cv.txt taxes/2026 --into ~/recovered --json`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if into == "" {
				return cli.Usagef("--into: is required; name the directory that gets the files")
			}
			at, err := parseAsOf(asOf, opts.Now())
			if err != nil {
				return err
			}
			b, err := openBackupPath(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			defer b.close()
			x := &extraction{Options: opts, into: cli.Absolute(into)}
			if at != "" {
				x.asOf = at.Time()
			}
			inside := args[1:]
			if len(inside) == 0 {
				inside = []string{""}
			}
			if b.local == nil {
				return fault.New(fault.NotFound, "%s: %s", b.typed, b.noCopy)
			}
			return x.fromCopy(cmd.Context(), b, inside)
		},
	}
	cmd.Flags().StringVar(&asOf, "as-of", "", asOfHelp)
	cmd.Flags().StringVar(&into, "into", "", "the directory that gets the files; it is created if it is missing")
	_ = cmd.MarkFlagDirname("into")
	return cmd
}

// extraction is one run of the command.
type extraction struct {
	*cli.Options
	asOf time.Time
	into string
}

// extractPart is a path in one snapshot. Its state's Unread has what is known to be damaged.
type extractPart struct {
	from  snapshot.Origin
	path  string
	state snapshot.State
	asOf  time.Time
	bytes uint64 // 0 if that is not known
}

func (x *extraction) fromCopy(ctx context.Context, b *backupPath, inside []string) error {
	h, err := history.Open(ctx, b.local.Root, b.local.Name)
	if err != nil {
		return err
	}
	defer h.Close()
	var parts []extractPart
	for _, name := range inside {
		below, err := pathInside(b.local.Path, name)
		if err != nil {
			return err
		}
		found, err := h.Find(below, x.asOf)
		if err != nil {
			return (&backupPath{typed: filepath.Join(b.typed, name)}).explain(err)
		} else if len(found) > 1 {
			return fault.New(fault.Conflict, "many files were replaced or removed at once, so choose a side: --as-of %s is before that, and --as-of %s is the newest",
				backups.Moment(found[0].AsOf), backups.Moment(found[1].AsOf))
		}
		part, err := readablePart(ctx, h, found[0])
		if err != nil {
			return err
		}
		if parts = append(parts, part); part.path == "" && found[0].UnreadCount > 0 {
			x.Out.Say("warning: that backup could not read %s; it has their earlier versions, if any", human.Count(found[0].UnreadCount, "path"))
		}
	}
	if err := x.extract(ctx, parts); err != nil || h.Damage == nil {
		return err
	}
	return cli.Exitf(cli.ExitFailed, "a part of the history was passed over, so there may have been a later version: %v", h.Damage)
}

// pathInside takes a name as it is typed, or as a listing prints it.
func pathInside(dir, name string) (string, error) {
	if name = strings.Trim(path.Clean(name), "/"); name == "" || name == "." {
		return dir, nil
	}
	if pathrule.CheckSpelled(name) != nil {
		name = pathrule.Spell(name)
	}
	if err := pathrule.CheckSpelled(name); err != nil {
		return "", cli.Usagef("INSIDE: must be a path below PATH: %w", err)
	}
	return path.Join(dir, name), nil
}

// readablePart leaves out the directories whose trees are damaged, so that the others still come back.
func readablePart(ctx context.Context, h *history.History, found *history.Found) (p extractPart, err error) {
	p = extractPart{from: h.Reader, path: found.Path, state: h.State(found), asOf: found.AsOf, bytes: uint64(found.Entry.Size)}
	if found.Entry.Kind != snapshot.Directory {
		return p, nil
	}
	p.state.Tree, err = h.Reader.Readable(ctx, "", p.state.Tree, func(dir string) {
		p.state.Unread = append(p.state.Unread, snapshot.Problem{Path: dir, Cause: snapshot.Damaged, Detail: "the list of its files is lost"})
	})
	p.state.Unread = slices.DeleteFunc(p.state.Unread, func(lost snapshot.Problem) bool {
		return p.path != "" && !strings.HasPrefix(lost.Path+"/", p.path+"/")
	})
	if p.path == "" {
		p.bytes = uint64(found.Bytes)
	}
	return p, err
}

// extracted is what the command prints.
type extracted struct {
	Into     string             `json:"into"`
	Paths    []extractedPath    `json:"paths"`
	Problems []snapshot.Problem `json:"problems"`
}

type extractedPath struct {
	Path string     `json:"path"`
	AsOf shape.Time `json:"as_of"`
}

func (x *extraction) extract(ctx context.Context, parts []extractPart) error {
	root, err := x.openTarget(ctx, parts)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	progress := startProgress(x.Options, "extracting")
	defer progress.stop()
	out := extracted{Into: x.into, Problems: []snapshot.Problem{}}
	for _, p := range parts {
		progress.total.Add(p.bytes)
		o := snapshot.RestoreOptions{Tree: p.state.Tree, Attrs: p.state.Attrs, AddOnly: true}
		if p.path != "" {
			o.Paths = []string{p.path}
		}
		failed, err := snapshot.Extract(ctx, countedOrigin{p.from, progress}, o, root)
		if err != nil {
			return err
		}
		out.Paths, out.Problems = append(out.Paths, extractedPath{p.path, shape.Time(p.asOf)}), slices.Concat(out.Problems, p.state.Unread, failed)
	}
	progress.stop()
	return x.report(out)
}

// openTarget creates the directory only if all parts have room in it.
func (x *extraction) openTarget(ctx context.Context, parts []extractPart) (*beneath.Root, error) {
	if c, _ := history.FindCopy(ctx, x.into); c != nil {
		return nil, errors.Join(cli.Usagef("--into: %s is inside the copy of a backup; choose another directory", x.into), c.Root.Close())
	}
	for _, p := range parts {
		if taken := x.inTheWay(p.path); taken != "" {
			return nil, fault.New(fault.Conflict, "%q exists, and nothing is overwritten; choose a new or empty directory for --into", taken)
		}
	}
	if err := os.MkdirAll(x.into, 0o700); err != nil {
		return nil, err
	}
	return beneath.Open(x.into, beneath.Options{})
}

// inTheWay is "" if a path of the backup is free. An interrupted extraction leaves only the control directory.
func (x *extraction) inTheWay(spelled string) string {
	if spelled == "" {
		entries, _ := os.ReadDir(x.into) // creating it reports the error
		if i := slices.IndexFunc(entries, func(e os.DirEntry) bool { return e.Name() != beneath.ControlDir }); i >= 0 {
			return filepath.Join(x.into, entries[i].Name())
		}
	}
	for name := spelled; name != "" && name != "."; name = path.Dir(name) {
		at := filepath.Join(x.into, pathrule.Raw(name))
		if st, err := os.Lstat(at); err == nil && (name == spelled || !st.IsDir()) {
			return at
		}
	}
	return ""
}

func (x *extraction) report(out extracted) error {
	missing := slices.DeleteFunc(slices.Clone(out.Problems), func(p snapshot.Problem) bool { return p.Cause == snapshot.Inexact })
	err := x.Print(cli.Doc("extracted", out), func() error {
		for _, p := range out.Paths {
			x.Out.Text("extracted the snapshot of %s to %s", backups.Moment(p.AsOf.Std()), cli.OneLine(filepath.Join(x.into, p.Path)))
		}
		if i := slices.IndexFunc(out.Problems, func(p snapshot.Problem) bool { return p.Cause == snapshot.Inexact }); i >= 0 {
			x.Out.Say("warning: %s did not get all attributes, which may need root or another file system; for %s, %s",
				human.Count(len(out.Problems)-len(missing), "path"), cli.OneLine(cmp.Or(out.Problems[i].Path, ".")), out.Problems[i].Detail)
		}
		for _, p := range missing {
			x.Out.Say("not extracted: %s: %s", cli.OneLine(cmp.Or(p.Path, ".")), cli.OneLine(cmp.Or(p.Detail, string(p.Cause))))
		}
		return nil
	})
	if err == nil && len(missing) > 0 {
		return cli.Exitf(cli.ExitFailed, "%s could not be extracted; the rest is in %s", human.Count(len(missing), "path"), x.into)
	}
	return err
}

// countedOrigin adds the bytes that it sends to a progress.
type countedOrigin struct {
	snapshot.Origin
	progress *workProgress
}

func (o countedOrigin) Send(ctx context.Context, files []snapshot.Wanted, receive func(snapshot.Wanted, snapshot.Content) error) error {
	return o.Origin.Send(ctx, files, func(file snapshot.Wanted, c snapshot.Content) error {
		return receive(file, &countedContent{Content: c, progress: o.progress})
	})
}

type countedContent struct {
	snapshot.Content
	progress *workProgress
	to       io.WriterAt
}

func (c *countedContent) CopyTo(w io.WriterAt) error {
	c.to = w
	return c.Content.CopyTo(c)
}

func (c *countedContent) WriteAt(data []byte, offset int64) (int, error) {
	c.progress.add(int64(len(data)))
	return c.to.WriteAt(data, offset)
}
