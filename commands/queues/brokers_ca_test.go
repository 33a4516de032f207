package queues

import (
	"strings"
	"testing"

	"signalbox/commands/cli"
)

func TestJoinedCAFilesKeepEveryCertificate(t *testing.T) {
	const block = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
	joined := strings.NewReader("\ufeff" + block + "\ufeff" + block)
	got, err := readBrokerCA(cli.NewOptions(cli.Stdio{In: joined}, cli.Assets{}), "-")
	if err != nil || got != block+block {
		t.Errorf("got %q, %v", got, err)
	}
}
