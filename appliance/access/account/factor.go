package account

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base32"
	"fmt"
	"net/url"
	"strings"
	"time"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/store"
)

const (
	recoveryCodes = 10
	// After freeGuesses wrong codes in a row each further one doubles the wait, from a minute to about 17 hours. The count is
	// the person's and is stored, because six digits would not withstand guesses from many addresses.
	freeGuesses = 5
)

// factor is a person's authenticator app.
type factor struct {
	personNo int64
	sealed   []byte // the seed
	lastStep int64  // of the last code that was accepted; none up to it is accepted again
	failures int
	failedAt time.Time
}

func (f factor) label() []byte { return FactorLabel(f.personNo) }

// FactorLabel is the label under which a user's second factor is encrypted.
func FactorLabel(personNo int64) []byte { return fmt.Appendf(nil, "second factor %d", personNo) }

func (f factor) wait(now time.Time) time.Duration {
	if f.failures < freeGuesses {
		return 0
	}
	pauses := loop.Backoff{Initial: time.Minute, Cap: 1024 * time.Minute}
	return f.failedAt.Add(pauses.Delay(f.failures - freeGuesses)).Sub(now)
}

// NewSeed makes the key that a person gives their authenticator app. Nothing is stored before EnableTwoFactor.
func NewSeed() secret.Text {
	seed := make([]byte, seedBytes)
	rand.Read(seed) // never fails
	return secret.NewText(base32.StdEncoding.EncodeToString(seed))
}

// SeedURI is what the QR code of a seed holds.
func SeedURI(seed secret.Text, email string) string {
	return "otpauth://totp/Signalbox:" + url.QueryEscape(email) + "?issuer=Signalbox&secret=" + url.QueryEscape(seed.Reveal())
}

// TwoFactor reports whether a person has a second factor, and how many recovery codes are left.
func (s *Service) TwoFactor(ctx context.Context, p room.Person) (on bool, left int, err error) {
	err = s.p.Store.View(ctx, func(tx store.Reader) (err error) {
		if _, on, err = factorOf(tx, p.No); err == nil {
			left, err = countRecoveryCodes(tx, p.No)
		}
		return err
	})
	return on, left, err
}

// EnableTwoFactor stores a seed once a code shows that the app has it. It ends all of the person's sessions, and returns one to
// replace the visitor's and the recovery codes.
func (s *Service) EnableTwoFactor(ctx context.Context, v Visitor, password, seed, code secret.Text) (out Entry, codes []string, err error) {
	raw, err := base32.StdEncoding.DecodeString(seed.Reveal())
	if err != nil || len(raw) != seedBytes {
		return out, nil, fault.Field("seed", "must be %d bytes in base32", seedBytes)
	}
	exempt, err := s.MaySetUpFactor(ctx, v)
	if err == nil && !exempt {
		err = s.confirm(ctx, v, password)
	}
	if err != nil {
		return out, nil, err
	}
	err = s.change(ctx, "enable two-factor", v, func(tx *store.Tx) (err error) {
		if _, on, err := factorOf(tx, v.Person.No); err != nil || on {
			return cmp.Or[error](err, fault.New(fault.Conflict, "two-factor authentication is already on"))
		}
		f := factor{personNo: v.Person.No, lastStep: stepOf(raw, input.Code(code.Reveal()), tx.Now())}
		if f.lastStep == 0 {
			return fault.Field("code", "is not correct; check that the clocks of your phone and the server are right")
		}
		f.sealed = s.sealer.Seal(raw, f.label())
		if err := putFactor(tx, f); err != nil {
			return err
		}
		if err := closeFactorSetup(tx, v.Person.No); err != nil {
			return err
		}
		if codes, err = s.renewCodes(ctx, tx, v.Person, "person.two_factor.enabled"); err != nil {
			return err
		}
		if err := s.p.People.EndSessions(ctx, tx, v.Person); err != nil {
			return err
		}
		out, err = s.replace(ctx, tx, v)
		return err
	})
	return out, codes, err
}

// DisableTwoFactor removes the visitor's second factor and recovery codes.
func (s *Service) DisableTwoFactor(ctx context.Context, v Visitor, password secret.Text) error {
	if err := s.confirm(ctx, v, password); err != nil {
		return err
	}
	return s.change(ctx, "disable two-factor", v, func(tx *store.Tx) error { return s.dropFactor(ctx, tx, v.Principal.ID, v.Person) })
}

func (s *Service) dropFactor(ctx context.Context, tx *store.Tx, by string, p room.Person) error {
	if had, err := deleteFactor(tx, p.No); err != nil || !had {
		return err
	}
	return s.record(ctx, tx, by, audit.Done("person.two_factor.disabled", "person", p.ID), map[string]any{"name": p.Name})
}

// NewRecoveryCodes replaces the visitor's recovery codes.
func (s *Service) NewRecoveryCodes(ctx context.Context, v Visitor, password secret.Text) (codes []string, err error) {
	if err := s.confirm(ctx, v, password); err != nil {
		return nil, err
	}
	err = s.change(ctx, "renew recovery codes", v, func(tx *store.Tx) (err error) {
		if _, on, err := factorOf(tx, v.Person.No); err != nil || !on {
			return cmp.Or[error](err, fault.New(fault.Conflict, "two-factor authentication is off"))
		}
		codes, err = s.renewCodes(ctx, tx, v.Person, "person.recovery_codes.renewed")
		return err
	})
	return codes, err
}

func (s *Service) renewCodes(ctx context.Context, tx *store.Tx, p room.Person, action string) (codes []string, err error) {
	var hashes [][]byte
	for range recoveryCodes {
		c := strings.ToLower(rand.Text())[:20] // 100 bits
		codes, hashes = append(codes, c[:5]+"-"+c[5:10]+"-"+c[10:15]+"-"+c[15:]), append(hashes, digest(c))
	}
	if err := replaceRecoveryCodes(tx, p.No, hashes); err != nil {
		return nil, err
	}
	return codes, s.record(ctx, tx, p.ID.String(), audit.Done(action, "person", p.ID), map[string]any{"name": p.Name})
}

// FactorField is the field for the second factor beside a link, whose own code has the field "code".
const FactorField = "factor"

// withSecondFactor runs fn in a transaction, after the second factor of the person that find returns, if they have one. A wrong
// code is counted and changes nothing else; if fn fails, the code is not used up.
func (s *Service) withSecondFactor(ctx context.Context, op, field string, code secret.Text, find func(*store.Tx) (room.Person, error),
	fn func(*store.Tx) (Entry, error)) (out Entry, err error) {
	var wrong error
	err = s.p.Store.Update(ctx, op, func(tx *store.Tx) error {
		p, err := find(tx)
		if err != nil {
			return err
		}
		if wrong, err = s.spendCode(ctx, tx, p, field, code); wrong != nil || err != nil {
			return err
		}
		out, err = fn(tx)
		return err
	})
	if err != nil {
		return Entry{}, err
	}
	return out, wrong
}

// spendCode checks the second factor of a person who has one. A refusal comes apart from err, because the transaction must
// commit for the guess to count. It names the field in which the code was typed.
func (s *Service) spendCode(ctx context.Context, tx *store.Tx, p room.Person, field string, typed secret.Text) (refusal, err error) {
	f, on, err := factorOf(tx, p.No)
	if err != nil || !on {
		return nil, err
	}
	code := input.Code(typed.Reveal())
	if code == "" {
		return fault.Field(field, "is required: this account uses two-factor authentication"), nil
	}
	// Recovery codes cannot be guessed, so they work during a wait that somebody else has caused.
	if used, err := deleteRecoveryCode(tx, p.No, digest(code)); err != nil {
		return nil, err
	} else if used {
		f.failures = 0
		if err := putFactor(tx, f); err != nil {
			return nil, err
		}
		return nil, s.record(ctx, tx, p.ID.String(), audit.Done("person.recovery_code.used", "person", p.ID), map[string]any{"name": p.Name})
	}
	if tx.Now().Before(f.failedAt) { // the clock was set back: the wait counts from now, and not from that date
		f.failedAt = tx.Now()
		if err := putFactor(tx, f); err != nil {
			return nil, err
		}
	}
	if wait := f.wait(tx.Now()); wait > 0 {
		return &fault.Error{Code: fault.RateLimited, Retry: wait,
			Msg: fmt.Sprintf("too many wrong codes: try again in %d min, or use a recovery code", (wait+time.Minute-1)/time.Minute)}, nil
	}
	seed, _, err := s.sealer.Open(f.sealed, f.label())
	if err != nil {
		return fault.Field(field, "cannot be checked because the server's master secret has changed; use a recovery code"), nil
	}
	if step := stepOf(seed, code, tx.Now()); step > f.lastStep {
		f.lastStep, f.failures = step, 0
		return nil, putFactor(tx, f)
	}
	f.failures, f.failedAt = f.failures+1, tx.Now()
	if err := putFactor(tx, f); err != nil {
		return nil, err
	}
	e := audit.Done("person.login.failed", "person", p.ID)
	e.Result, e.Outcome = audit.Failed, audit.Deny
	return fault.Field(field, "is not correct, or was already used"),
		s.record(ctx, tx, "", e, map[string]any{"known": true, "reason": "wrong_code"})
}

// reseal runs before anybody can sign in.
func (s *Service) reseal(ctx context.Context) error {
	var stale []factor
	err := s.p.Store.View(ctx, func(tx store.Reader) error {
		all, err := allFactors(tx)
		for _, f := range all {
			if seed, current, err := s.sealer.Open(f.sealed, f.label()); err == nil && !current {
				f.sealed = s.sealer.Seal(seed, f.label())
				stale = append(stale, f)
			}
		}
		return err
	})
	if err != nil || len(stale) == 0 {
		return err
	}
	return s.p.Store.Update(ctx, "seal second factors again", func(tx *store.Tx) error {
		for _, f := range stale {
			if err := putFactor(tx, f); err != nil {
				return err
			}
		}
		return nil
	})
}
