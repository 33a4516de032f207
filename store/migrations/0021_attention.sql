-- What needs a person is found without reading what is over.
CREATE INDEX failure_groups_open ON failure_groups (project_no, state_at) WHERE state = 'open';
CREATE INDEX schedules_broken ON schedules (project_no) WHERE disabled_reason IS NOT NULL;
CREATE INDEX notifications_dead ON notifications (channel_no, ended_at) WHERE state = 'dead';
