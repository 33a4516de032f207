package commands

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/commands/cli"
	"signalbox/store/storetest"
	"signalbox/transport/s3/s3test"
)

func TestThePrintedCommandRepairsAnAttachment(t *testing.T) {
	t.Parallel()
	t.Run("only on the server", func(t *testing.T) { repairAnAttachment(t, false) })
	t.Run("in the last backup too", func(t *testing.T) { repairAnAttachment(t, true) })
}

func repairAnAttachment(t *testing.T, backUpTheDamage bool) {
	s := newServerShell(t, func(c *config.Config) { c.Backup.Dir = filepath.Join(c.DataDir, "my backups") })
	s.uploadHello()
	live := filepath.Join(s.Config.DataDir, "media", helloFile)
	s.newBackup()
	testkit.NoError(t, os.Remove(live), os.WriteFile(live, []byte("jello"), 0o600)) // the backup keeps its own file
	if backUpTheDamage {
		s.newBackup()
	}
	said := s.exits(cli.ExitFailed, "backups verify", "cp ")
	command := regexp.MustCompile("`(cp .*?)`").FindStringSubmatch(said)
	if command == nil {
		t.FailNow()
	}
	testkit.NoError(t, exec.Command("sh", "-c", command[1]).Run())
	s.exits(cli.ExitOK, "backups verify", "restores and starts")
}

// The steps are those of docs/backups.md.
func TestAnAttachmentIsRepairedFromTheBucket(t *testing.T) {
	bucket := s3test.Mock(t)
	s := newServerShell(t, func(c *config.Config) { c.Offsite = bucket.Config() })
	s.uploadHello()
	live, kit := filepath.Join(s.Config.DataDir, "media", helloFile), s.savedKit()
	s.newBackup()
	s.offsiteTrouble("")
	testkit.NoError(t, os.WriteFile(live, []byte("jello"), 0o600)) // and with it the hard links of the local backups
	s.newBackup()
	s.offsiteTrouble("")
	s.exits(cli.ExitFailed, "backups verify", "#repair-an-attachment")

	practice := appliancetest.ShortDir(t)
	ctx, interrupt := context.WithCancel(t.Context())
	var rehearsal sync.WaitGroup
	defer rehearsal.Wait()
	defer interrupt()
	rehearsal.Go(func() {
		Execute(ctx, []string{"recover", kit, "--rehearse", "--data-dir", practice},
			cli.Stdio{In: strings.NewReader(kitPassphrase), Out: io.Discard, Err: io.Discard}, cli.Assets{Schema: storetest.Schema(t)})
	})
	s.Eventually("the rehearsal is ready", func() bool { return cli.Exists(filepath.Join(practice, "addresses.json")) })
	testkit.NoError(t, exec.Command("cp", filepath.Join(practice, "media", helloFile), live).Run())
	s.newBackup()
	s.exits(cli.ExitOK, "backups verify", "restores and starts")
}
