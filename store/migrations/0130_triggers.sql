CREATE INDEX commands_triggers ON commands (project_no, completed_at) WHERE action GLOB 'schedule.trigger_now*';
