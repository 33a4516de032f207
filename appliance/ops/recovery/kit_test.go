package recovery

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
)

const passphrase = "correct horse battery"

// Kits lie in safes for years: never write this fixture again, and add one for each new format.
func TestKitOfFormat1Opens(t *testing.T) {
	k, err := Open(bytes.NewReader(testkit.Must(os.ReadFile("testdata/format-1.age"))), passphrase)
	testkit.NoError(t, err)
	c, err := config.Import(k.Settings)
	testkit.NoError(t, err)
	if c.Secret.Secret.Reveal() != strings.Repeat("m", 32) || len(c.Secret.PreviousSecrets) != 1 || c.Offsite.Bucket != "backups" ||
		c.Backup.LitestreamReplica != "s3://backups/replica" || k.ReplicaGeneration != 1 || k.Host != "nas" || c.Validate() != nil {
		t.Errorf("host %q, %+v: %v", k.Host, c, c.Validate())
	}
	for _, name := range []string{"tls/authority.key", "daemon.token", "offsite.key"} {
		if k.Data[name] == "" {
			t.Errorf("%s is missing", name)
		}
	}
}

func TestBadKitsAreRefused(t *testing.T) {
	good := testkit.Must(os.ReadFile("testdata/format-1.age"))
	for _, c := range []struct {
		file             []byte
		passphrase, want string
	}{
		{good, "another", "passphrase is not correct"},
		{good[:len(good)-1], passphrase, "damaged"},
		{[]byte("a master secret\n"), passphrase, "not a recovery kit"},
		{testkit.Must(Kit{Data: map[string]string{"../outside": "x"}}.Encrypt(passphrase)), passphrase, "not a recovery kit"},
	} {
		if _, err := Open(bytes.NewReader(c.file), c.passphrase); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

func TestPassphraseOpensInEitherUnicodeForm(t *testing.T) {
	const composed, decomposed = "caf\u00e9 au lait noir", "cafe\u0301 au lait noir"
	for saved, typed := range map[string]string{composed: decomposed, decomposed: composed} {
		file, err := Kit{}.Encrypt(saved)
		if err == nil {
			_, err = Open(bytes.NewReader(file), typed)
		}
		if err != nil {
			t.Errorf("saved with %+q: %v", saved, err)
		}
	}
}
