package userkeys

import (
	"errors"
	"slices"
	"testing"
)

func TestRevokeEndsTheCallersKeyLastAndMarksOnlyWhatWorked(t *testing.T) {
	t.Parallel()
	keys := []Key{{Kind: APIKey, ID: "own"}, {Kind: APIKey, ID: "other"}, {Kind: RegistrationKey, ID: "enrol"}}
	down := errors.New("server is down")
	var paths []string
	err := Revoke(keys, "own", func(path string) error {
		if paths = append(paths, path); len(paths) == 3 {
			return down
		}
		return nil
	})
	if !slices.Equal(paths, []string{"/api-keys/other", "/registration-keys/enrol", "/api-keys/own"}) {
		t.Errorf("order: %q", paths)
	}
	if !errors.Is(err, down) || keys[0].Revoked || !keys[1].Revoked || !keys[2].Revoked {
		t.Errorf("%+v, %v", keys, err)
	}
}
