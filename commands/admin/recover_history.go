package admin

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"signalbox/appliance/kit/input"
	"signalbox/appliance/ops/recovery/rebuild"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// chooseHistory lists the histories and asks for one. named is a --history that matches none.
func chooseHistory(o *cli.Options, all []rebuild.History, named string, unattended bool) (string, error) {
	const forked = "the backups hold more than one history, as after a clone or a recovery test"
	if named != "" {
		return "", cmp.Or[error](showHistories(o, all), cli.Exitf(cli.ExitNotFound, "--history: must be one of the listed IDs; nothing was changed"))
	}
	if unattended || o.JSON || !o.Stdio.InIsTerminal || o.Stdio.In == nil {
		return "", cmp.Or[error](showHistories(o, all), cli.Exitf(cli.ExitConflict, "%s; nothing was changed. Choose one with --history ID", forked))
	}
	o.Out.Say("%s:", forked)
	if err := showHistories(o, all); err != nil {
		return "", err
	}
	fmt.Fprint(o.Stdio.Err, "ID of the history to recover: ")
	line, err := input.NewLines(o.Stdio.In, 1024).Next()
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("read the ID: %w", err)
	}
	return strings.TrimSpace(line), nil
}

func showHistories(o *cli.Options, all []rebuild.History) error {
	type item struct {
		ID       string     `json:"id"`
		Standing string     `json:"standing"`
		Server   string     `json:"server"`
		NewestAt shape.Time `json:"newest_at"`
		Source   string     `json:"source"`
		Name     string     `json:"name"`
	}
	var items []item
	var rows [][]string
	for _, h := range all {
		s := h.Newest()
		items = append(items, item{h.ID, h.Standing, h.Server, shape.Time(s.At), s.Kind, s.Name})
		rows = append(rows, []string{h.ID, h.Standing, s.At.UTC().Format(time.RFC3339), cmp.Or(h.Server, "unknown"), s.Name})
	}
	return o.Print(cli.Doc("histories", cli.NonNil(items)), func() error {
		return cli.WriteTable(o.Stdio.Err, []string{"ID", "STANDING", "NEWEST DATA", "SERVER", "FROM"}, rows)
	})
}
