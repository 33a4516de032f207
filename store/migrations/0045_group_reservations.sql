CREATE INDEX archive_reservations_by_destination ON archive_reservations (name) WHERE kind = 'destination';
