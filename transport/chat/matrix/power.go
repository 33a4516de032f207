package matrix

import (
	"context"
	"net/http"
	"slices"
	"strconv"
)

// whyCannotDelete returns "" if the account may redact other people's messages.
func (s *Service) whyCannotDelete(ctx context.Context, roomID string) (string, error) {
	self, err := s.userID(ctx)
	if err != nil {
		return "", err
	}
	var levels object
	err = s.get(ctx, api+roomPath(roomID, "state", "m.room.power_levels", ""), &levels)
	if err != nil && !refused(err, http.StatusNotFound) {
		return "", err
	}
	users, _ := levels["users"].(object)
	events, _ := levels["events"].(object)
	has := level(users[self], level(levels["users_default"], 0))
	needs := max(level(levels["redact"], 50), level(events["m.room.redaction"], level(levels["events_default"], 0)))
	if has >= needs || s.outranksAll(ctx, roomID, self) {
		return "", nil
	}
	return "To change that, make " + self + " a moderator of the Matrix room.", nil
}

// level reads a power level, which old rooms may have as a string.
func level(value any, otherwise float64) float64 {
	switch v := value.(type) {
	case float64:
		return v
	case string:
		if n, err := strconv.ParseFloat(v, 64); err == nil {
			return n
		}
	}
	return otherwise
}

// outranksAll reports whether the account is a creator of a room of version 12 or later, whose power levels do not list creators.
func (s *Service) outranksAll(ctx context.Context, roomID, self string) bool {
	var create struct {
		Sender  string
		Content struct {
			Version  string   `json:"room_version"`
			Creators []string `json:"additional_creators"`
		}
	}
	err := s.get(ctx, api+roomPath(roomID, "state", "m.room.create", "")+"?format=event", &create)
	version, _ := strconv.Atoi(create.Content.Version)
	return err == nil && version >= 12 && (create.Sender == self || slices.Contains(create.Content.Creators, self))
}
