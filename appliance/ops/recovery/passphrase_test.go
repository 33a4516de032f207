package recovery

import (
	"bytes"
	"testing"

	"filippo.io/age"

	"signalbox/appliance/appliancetest/testkit"
)

func TestKitsOpenDespiteLeftovers(t *testing.T) {
	const meant = "correct horse battery"
	opens := func(saved, typed string) bool {
		recipient := testkit.Must(age.NewScryptRecipient(saved))
		recipient.SetWorkFactor(1)
		var file bytes.Buffer
		w := testkit.Must(age.Encrypt(&file, recipient))
		testkit.NoError(t, Kit{}.pack(w))
		testkit.NoError(t, w.Close())
		_, err := Open(&file, typed)
		return err == nil
	}
	for odd, guessed := range map[string]bool{meant + " ": true, " " + meant: true, `"` + meant + `" `: true, "'" + meant + "'": true,
		meant + " # kit": false, "PASSPHRASE=" + meant: false, meant + "\u200b": false} {
		switch {
		case CheckPassphrase(odd) != nil:
			t.Errorf("%q is refused, which would break the scripts that use it", odd)
		case !opens(odd, odd), opens(odd, meant) != guessed:
			t.Errorf("a kit with %q does not open as expected", odd)
		case !opens(meant, odd), opens(meant+"!", odd):
			t.Errorf("typing %q gives the wrong result", odd)
		}
	}
}
