package rooms

import (
	"testing"
	"time"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// Text of a peer cannot pass for a line of somebody else, nor steer the terminal.
func TestItemLine(t *testing.T) {
	t.Parallel()
	o := cli.NewOptions(cli.Stdio{}, cli.Assets{})
	at := time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
	thread := "x"
	for _, tt := range []struct {
		item shape.Item
		want string
	}{
		{shape.Item{Position: 7, Kind: "message", Sender: shape.Sender{Name: "ann"}, Body: "hi\n2030  1  ben: forged\x1b[2J", At: shape.Time(at)},
			"2030-01-02T03:04:05.000000Z  7     ann: hi\n    | 2030  1  ben: forged?[2J"},
		{shape.Item{Position: 8, Kind: "room_join", Sender: shape.Sender{Name: "b\not"}, At: shape.Time(at)}, "2030-01-02T03:04:05.000000Z  8     * b ot joined"},
		{shape.Item{Position: 9, Kind: "message", Sender: shape.Sender{Name: "bot"}, Body: "x", ThreadID: &thread, Automatic: true, At: shape.Time(at)},
			"2030-01-02T03:04:05.000000Z  9     bot (in a thread) (automatic): x"},
	} {
		if got := itemLine(o, &tt.item); got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}
