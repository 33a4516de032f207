-- A channel's newest message is found without reading the project's history.
CREATE INDEX notifications_by_channel ON notifications (channel_no, created_at, id);
