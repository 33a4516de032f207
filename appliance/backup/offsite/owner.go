package offsite

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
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
}

// object sorts later claims after earlier ones, and breaks a tie in the same way for everybody.
func (o Owner) object() string { return fmt.Sprintf("%s%010d-%s", dirOwners, o.Generation, o.ID) }

// Owner returns the highest claim that is authentic; zero if there is none.
func (s *Store) Owner(ctx context.Context) (o Owner, err error) {
	names, err := s.list(ctx, dirOwners)
	for _, name := range slices.Backward(names) {
		if err := s.getJSON(ctx, name, &o); !errors.Is(err, ErrDamaged) {
			return o, err
		}
	}
	return Owner{}, err
}

// Claim makes the stopped server of dataDir the owner. It may be repeated.
func (s *Store) Claim(ctx context.Context, dataDir string, now time.Time) (Owner, error) {
	last, err := s.Owner(ctx)
	if err != nil {
		return Owner{}, err
	}
	own := newOwner(last.Generation+1, now)
	// The file comes first: a server sends a claim that it holds and the bucket lacks.
	if err := newStateFile(dataDir, state{KeyID: s.keyID, Claim: own}).save(); err != nil {
		return Owner{}, err
	}
	return own, s.putJSON(ctx, own.object(), own)
}

func newOwner(generation int64, now time.Time) Owner {
	host, _ := os.Hostname() // only for people to read
	return Owner{ID: uuid.NewString(), Generation: generation, Host: host, At: now.UTC()}
}
