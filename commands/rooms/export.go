package rooms

import (
	"archive/zip"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newRoomsExportCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "export ROOM FILE",
		Short: "Save a room's messages and attachments as a ZIP file",
		Long: `Save a room's messages and attachments as a ZIP file. FILE must not exist, and is removed if the download fails.
If the server cannot include some attachments, FILE is kept, they are listed, and the exit code is 1.`,
		Example:           `  signalbox rooms export plaza plaza.zip`,
		ValidArgsFunction: roomThen(opts, nil),
		RunE: cli.RunOn(opts, findRoom, func(ctx context.Context, c *cli.Client, id string, args []string) error {
			file, err := os.OpenFile(args[1], os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
			if err != nil {
				return err
			}
			export, err := downloadRoom(ctx, c, id, file)
			if err := cmp.Or(err, file.Sync(), file.Close()); err != nil {
				return errors.Join(err, os.Remove(args[1]))
			}
			return reportRoomExport(opts, export, args[1])
		}),
	}
}

func downloadRoom(ctx context.Context, c *cli.Client, id string, file *os.File) (export shape.RoomExport, err error) {
	resp, err := c.Send(ctx, http.MethodGet, cli.APIPath("rooms", id, "export"), nil, nil)
	if err != nil {
		return export, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(io.LimitReader(resp.Body, cli.MaxAnswer)) // the status is enough
		return export, c.Refusal(resp, body)
	}
	size, err := io.Copy(file, resp.Body)
	if err == nil { // a proxy may end a cut response as if it were whole
		export, err = readRoomExport(file, size)
	}
	if err != nil {
		return export, fmt.Errorf("the export is incomplete: %w", err)
	}
	return export, nil
}

func readRoomExport(file io.ReaderAt, size int64) (export shape.RoomExport, err error) {
	entries, err := zip.NewReader(file, size)
	if err != nil {
		return export, err
	}
	manifest, err := entries.Open(shape.RoomExportManifest)
	if err != nil {
		return export, err
	}
	defer manifest.Close()
	err = json.NewDecoder(manifest).Decode(&export)
	return export, err
}

func reportRoomExport(o *cli.Options, export shape.RoomExport, path string) error {
	missing := 0
	for _, f := range export.Attachments {
		if f.Missing != "" {
			missing++
			o.Out.Say("Missing: %s (%s)", cli.OneLine(f.Filename), cli.OneLine(f.Missing))
		}
	}
	if missing > 0 {
		return fmt.Errorf("%s was saved without %s; see %s in it", path, human.Count(missing, "attachment"), shape.RoomExportManifest)
	}
	return o.Print(cli.Doc("export", export), func() error {
		o.Out.Say("Saved %s and %s to %s.", human.Count(export.Messages, "message"), human.Count(len(export.Attachments), "attachment"), path)
		return nil
	})
}
