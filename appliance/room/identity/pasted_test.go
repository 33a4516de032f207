package identity_test

import (
	"testing"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room/identity"
)

func TestPastedAddressIsRefusedUnlessStored(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	ada := r.person("ada")
	for _, email := range []string{"ed@example.com;", "ed@example.com,", "<ed@example.com>", "mailto:ed@example.com", "ed@example.com\u200b"} {
		_, err := r.CreatePerson(t.Context(), r.operator(), identity.NewPerson{Name: "Ed", Email: email})
		r.wants(email, err, fault.Invalid, "address")
		r.exec(`UPDATE people SET email = ? WHERE person_no = ?`, email, ada.No)
		if _, err := r.login(email, "ada-password"); err != nil {
			t.Errorf("%q, stored by an earlier version: %v", email, err)
		}
	}
}
