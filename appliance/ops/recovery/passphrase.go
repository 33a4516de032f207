package recovery

import (
	"slices"
	"unicode/utf8"

	"filippo.io/age"
	"golang.org/x/text/unicode/norm"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
)

// MinPassphrase is in characters. Whoever has the file can guess without limit.
const MinPassphrase = 12

// CheckPassphrase is the rule for a new kit.
func CheckPassphrase(passphrase string) error {
	if n := utf8.RuneCountInString(passphrase); n < MinPassphrase || n > 1024 {
		return fault.New(fault.Invalid, "must be %d to 1024 characters long", MinPassphrase).At("passphrase")
	}
	return nil
}

// identitiesOf returns the passphrase as given, then its likely spellings. It may have leftovers, and so may the one
// that the kit was saved with: Windows' echo adds a space and keeps quotes. The list is short, since each try runs scrypt.
func identitiesOf(passphrase string) ([]age.Identity, error) {
	clean := input.CleanSecret(passphrase)
	spellings := []string{passphrase, clean, clean + " ", " " + clean, `"` + clean + `"`, `"` + clean + `" `, "'" + clean + "'"}
	var identities []age.Identity
	for i, spelling := range spellings {
		if spelling == "" || slices.Contains(spellings[:i], spelling) {
			continue
		}
		identity, err := age.NewScryptIdentity(norm.NFC.String(spelling))
		if err != nil {
			return nil, err
		}
		identities = append(identities, identity)
	}
	return identities, nil
}
