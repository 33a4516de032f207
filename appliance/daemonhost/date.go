package daemonhost

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"signalbox/appliance/kit/date"
	"signalbox/appliance/kit/fsync"
)

// dateFile is not in the database, because the trash and old versions outlast a lost one.
const dateFile = "date.json"

// loadDate trusts the machine's clock if the file is unreadable: nothing is deleted unless the server's date agrees.
func (h *Host) loadDate() {
	path := filepath.Join(h.o.Config.DataDir, dateFile)
	var stored date.State
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &stored)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		h.log.Warn().Err(err).Str("file", path).Msg("the stored date cannot be read; trusting the clock")
		stored = date.State{}
	}
	h.date.Load(stored, func(_ context.Context, s date.State) error {
		text, err := json.Marshal(s)
		if err != nil {
			return err
		}
		return fsync.Replace(path, text)
	})
}

// keepDate returns when ctx ends.
func (h *Host) keepDate(ctx context.Context) {
	trouble := func(err error) { h.log.Warn().Err(err).Msg("the date was not stored") }
	h.date.Run(ctx, func(r date.Reading) {
		h.log.Warn().Time("clock", r.Machine).Time("trusted_date", r.Trusted).
			Msg("the clock is over 7 days behind; trash and old versions are kept until it is corrected or agrees with the server's")
	}, trouble)
	if err := h.date.SaveAtExit(context.WithoutCancel(ctx)); err != nil {
		trouble(err)
	}
}
