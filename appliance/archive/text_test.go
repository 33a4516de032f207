package archive_test

import (
	"testing"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/human"
)

func TestTexts(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for _, tt := range []struct{ got, want string }{
		{archive.Word(pb.WaitReason_WAIT_REASON_NO_SPACE), "no_space"},
		{archive.Word(pb.JobState_JOB_STATE_UNSPECIFIED), ""},
		{archive.Word(pb.JobState(9999)), ""},
		{archive.Clip("abc", 3), "abc"},
		{archive.Clip("abé", 3), "ab"},
		{archive.Clip("é", 1), ""},
		{archive.Clip("a\xff", 9), "a\uFFFD"},
		{human.Size(1023), "1023 B"},
		{human.Size(1536), "1.5 KiB"},
		{human.Size(3 << 40), "3.0 TiB"},
		{archive.TimeText(now.Add(-2*time.Minute), now), "2m ago"},
		{archive.TimeText(now.Add(7*24*time.Hour-51*time.Second), now), "in 7 days"},
		{human.RoundedSpan(2*time.Minute + 5*time.Second), "2m5s"},
		{human.RoundedSpan(time.Hour - time.Second), "1h"},
		{human.RoundedSpan(3*time.Hour + 20*time.Minute + 9*time.Second), "3h20m"},
		{archive.TimeText(now.Add(15*time.Second), now), "in 15s"},
		{archive.TimeText(now, now), "now"},
		{archive.TimeText(time.Time{}, now), "never"},
	} {
		if tt.got != tt.want {
			t.Errorf("%q, want %q", tt.got, tt.want)
		}
	}
}
