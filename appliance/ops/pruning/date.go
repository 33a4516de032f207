package pruning

import (
	"context"
	"fmt"
	"time"

	"signalbox/appliance/kit/date"
	"signalbox/store"
)

// LoadDate has the clock continue from the date in the database, and keep it there.
func LoadDate(ctx context.Context, lane store.Lane, c *date.Clock) error {
	stored, err := store.Get(ctx, lane, selectDate)
	if err != nil {
		return fmt.Errorf("read the stored date: %w", err)
	}
	c.Load(stored, func(ctx context.Context, s date.State) error {
		return lane.Update(ctx, "store the date", func(tx *store.Tx) error { return putDate(tx, s) })
	})
	return nil
}

// DateReason says why the machine's date is doubted, or "" if it is not.
func DateReason(r date.Reading) string {
	days := r.Machine.Sub(r.Trusted).Abs().Hours() / 24
	switch {
	case r.Ahead:
		return fmt.Sprintf("The date has jumped ahead by %.0f days: the clock is wrong, the server was off, or an old backup was restored.", days)
	case r.Behind:
		return fmt.Sprintf("The server's clock says %s, which is %.0f days behind the last trusted date.", r.Machine.Format(time.DateOnly), days)
	}
	return ""
}

const (
	metaTrustedDate = "trusted_date"
	metaDateState   = "date_state" // the rest of a date.State; version 0.4.0 had none
)

func selectDate(tx store.Reader) (s date.State, err error) {
	trusted, err := store.Meta(tx, metaTrustedDate)
	if trusted == nil {
		return s, err
	}
	if s, err = store.MetaJSON[date.State](tx, metaDateState); err == nil {
		s.Trusted, err = time.Parse(time.RFC3339, string(trusted))
	}
	return s, err
}

func putDate(tx *store.Tx, s date.State) error {
	if err := store.SetMeta(tx, metaTrustedDate, []byte(s.Trusted.Format(time.RFC3339))); err != nil {
		return err
	}
	s.Trusted = time.Time{}
	return store.SetMetaJSON(tx, metaDateState, s)
}
