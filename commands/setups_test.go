package commands

import (
	"cmp"
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/maker"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func TestEveryKindOfSetupHasACommandThatEndsIt(t *testing.T) {
	t.Parallel()
	actions := map[maker.Kind]string{maker.APIKey: "revoke", maker.RegistrationKey: "revoke", maker.Invitation: "revoke", maker.Worker: "revoke",
		maker.Schedule: "disable", maker.BulkRetry: "cancel", maker.Command: "cancel", maker.Batch: "cancel", maker.Job: "cancel restore",
		maker.Broker: "remove", maker.Route: "remove", maker.RoomAgent: "rotate", maker.RoomGrant: "revoke"}
	for _, kind := range maker.Kinds() {
		for action := range strings.FieldsSeq(cmp.Or(actions[kind], "disable")) {
			line := cli.EndCommand(shape.Setup{Kind: string(kind), Action: action, ID: uuid.NewString()})
			if err := parseOnly(strings.Fields(line)[1:]); err != nil {
				t.Errorf("%s: %s: %v", kind, line, err)
			}
		}
	}
}
