package transmission

import "testing"

func TestEmojiOfVersion3AreMended(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`"a \u1f3ac.mkv \u1f9e0e"`: `"a 🎬.mkv 🧠e"`,
		`"\\u1f3ac \\\u1f3ac"`:     `"\\u1f3ac \\🎬"`,
		`"\u1f00\u03c1 I\u2019d"`:  `"\u1f00\u03c1 I\u2019d"`,
	} {
		if got := string(mendEmoji([]byte(text))); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}
