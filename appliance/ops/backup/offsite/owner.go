package offsite

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
)

// Owner is a server's claim to the installation. Claims are only ever added, so a slow server cannot overwrite a newer one, and
// the store needs no conditional writes.
type Owner struct {
	ID         string    `json:"id"`
	Generation int64     `json:"generation"`
	Host       string    `json:"host"`
	At         time.Time `json:"at"`
	TakenOver  bool      `json:"taken_over,omitempty"` // by a running server, not by a recovery
}

// object sorts later claims after earlier ones, and breaks a tie in the same way for everybody.
func (o Owner) object() string { return fmt.Sprintf("%s%010d-%s", dirOwners, o.Generation, o.ID) }

// Owner returns the highest claim that is authentic; zero if there is none.
func (s *Store) Owner(ctx context.Context) (Owner, error) {
	names, err := s.listOwners(ctx)
	if err != nil {
		return Owner{}, err
	}
	return s.highestClaim(ctx, names)
}

func (s *Store) highestClaim(ctx context.Context, names listing) (o Owner, err error) {
	for _, name := range slices.Backward(names.claims()) {
		if err := s.getJSON(ctx, name, &o); !errors.Is(err, ErrDamaged) {
			return o, err
		}
	}
	return Owner{}, nil
}

func (l listing) claims() listing {
	return slices.DeleteFunc(slices.Clone(l), func(name string) bool { return strings.HasPrefix(name, dirHistories) })
}

// Claim is ClaimWith for a database of unknown origin. It continues the owner's history, if there is only one.
func (s *Store) Claim(ctx context.Context, dataDir string, now time.Time) (Owner, error) {
	c, err := s.Catalog(ctx, now)
	if err != nil {
		return Owner{}, err
	}
	var h History
	owned := slices.DeleteFunc(slices.Clone(c.Histories), func(h History) bool { return !c.Owns(h) })
	if len(owned) == 1 {
		h = owned[0].Successor(now)
	}
	return s.ClaimWith(ctx, dataDir, now, h)
}

// ClaimWith makes the stopped server of dataDir the owner, with a history from Successor. It may be repeated.
func (s *Store) ClaimWith(ctx context.Context, dataDir string, now time.Time, h History) (Owner, error) {
	last, err := s.Owner(ctx)
	if err != nil {
		return Owner{}, err
	}
	own := newOwner(last.Generation+1, now)
	h.ID, h.Claim, h.Server = newHistoryID(), own, serverOf(dataDir)
	// The file comes first: a server sends a claim that it holds and the bucket lacks.
	if err := newStateFile(dataDir, state{KeyID: s.keyID, Claim: own, History: h}).save(); err != nil {
		return Owner{}, err
	}
	if err := s.putJSON(ctx, dirHistories+h.ID, h); err != nil {
		return Owner{}, err
	}
	return own, s.putJSON(ctx, own.object(), own)
}

func newOwner(generation int64, now time.Time) Owner {
	host, _ := os.Hostname() // only for people to read
	return Owner{ID: uuid.NewString(), Generation: generation, Host: host, At: now.UTC()}
}
