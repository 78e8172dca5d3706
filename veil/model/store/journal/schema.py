"""Defines the journal's tables as a list of migrations. A migration that was released is never edited."""

MIGRATIONS = (
    """
    CREATE TABLE counters (name TEXT PRIMARY KEY, value INTEGER NOT NULL) WITHOUT ROWID;
    CREATE TABLE rounds (
        round BLOB PRIMARY KEY, epoch INTEGER NOT NULL, owner TEXT NOT NULL, object_id BLOB NOT NULL, replica INTEGER NOT NULL,
        circuit TEXT NOT NULL, members BLOB NOT NULL, evaluation BLOB NOT NULL, at_s INTEGER NOT NULL) WITHOUT ROWID;
    CREATE INDEX rounds_by_epoch ON rounds (epoch, owner);
    CREATE TABLE bindings (
        object_id BLOB, generation INTEGER, replica INTEGER, state TEXT NOT NULL, bound BLOB NOT NULL, leaf BLOB NOT NULL,
        resources BLOB NOT NULL, template BLOB NOT NULL, expires_s INTEGER NOT NULL, workload TEXT NOT NULL,
        namespace TEXT NOT NULL, PRIMARY KEY (object_id, generation, replica)) WITHOUT ROWID;
    CREATE TABLE restarts (
        instance TEXT, container TEXT, count INTEGER NOT NULL, last_s REAL NOT NULL, backoff_s REAL NOT NULL,
        PRIMARY KEY (instance, container)) WITHOUT ROWID;
    CREATE TABLE shares (epoch INTEGER PRIMARY KEY, share BLOB NOT NULL);
    CREATE TABLE pending (id TEXT PRIMARY KEY, description TEXT NOT NULL, raw BLOB NOT NULL) WITHOUT ROWID;
    CREATE TABLE appends (
        shard INTEGER, sequence INTEGER, batch BLOB NOT NULL, PRIMARY KEY (shard, sequence)) WITHOUT ROWID;
    """,
    "CREATE TABLE identity (id BLOB NOT NULL);",
    """
    DROP TABLE appends;
    ALTER TABLE rounds RENAME COLUMN replica TO replicas;
    ALTER TABLE rounds ADD COLUMN asked INTEGER NOT NULL DEFAULT 1;
    """,
    # Of the rounds before this step nobody knows the candidates: they count for everybody (the candidate of no bytes).
    """
    CREATE TABLE decisions (
        epoch INTEGER, candidate BLOB, count INTEGER NOT NULL, PRIMARY KEY (epoch, candidate)) WITHOUT ROWID;
    INSERT INTO decisions SELECT epoch, x'', count(*) FROM rounds GROUP BY epoch;
    """,
    """
    CREATE TABLE telemetry (digest BLOB PRIMARY KEY, candidate BLOB NOT NULL, round BLOB NOT NULL) WITHOUT ROWID;
    """,
    """
    CREATE TABLE namespace_rounds (
        epoch INTEGER, namespace BLOB, count INTEGER NOT NULL, PRIMARY KEY (epoch, namespace)) WITHOUT ROWID;
    INSERT INTO namespace_rounds SELECT epoch, substr(object_id, 1, 16), count(*) FROM rounds GROUP BY 1, 2;
    """,
    """
    CREATE TABLE asked (
        object_id BLOB, generation INTEGER, replica INTEGER, at_s INTEGER NOT NULL,
        PRIMARY KEY (object_id, generation, replica)) WITHOUT ROWID;
    CREATE INDEX asked_by_time ON asked (at_s);
    CREATE TABLE allowances (
        namespace BLOB, again INTEGER, used REAL NOT NULL, at_s INTEGER NOT NULL, PRIMARY KEY (namespace, again)) WITHOUT ROWID;
    """,
    """
    CREATE TABLE signed_leaves (
        object_id BLOB, generation INTEGER, replica INTEGER, term INTEGER, leaf BLOB NOT NULL,
        PRIMARY KEY (object_id, generation, replica, term)) WITHOUT ROWID;
    """,
    """
    CREATE TABLE paid_marks (
        object_id BLOB, generation INTEGER, marks INTEGER NOT NULL, at_s INTEGER NOT NULL,
        PRIMARY KEY (object_id, generation)) WITHOUT ROWID;
    """,
    """
    ALTER TABLE restarts ADD COLUMN end_reason TEXT NOT NULL DEFAULT '';
    ALTER TABLE restarts ADD COLUMN end_code INTEGER NOT NULL DEFAULT 0;
    ALTER TABLE restarts ADD COLUMN end_started_s REAL NOT NULL DEFAULT 0;
    ALTER TABLE restarts ADD COLUMN end_finished_s REAL NOT NULL DEFAULT 0;
    """,
    "CREATE TABLE single_runs (leaf BLOB PRIMARY KEY, proof BLOB NOT NULL, succeeded INTEGER NOT NULL);",
    """
    CREATE TABLE task_objects (
        namespace TEXT, task TEXT, replica INTEGER, object BLOB NOT NULL, PRIMARY KEY (namespace, task, replica));
    CREATE TABLE hosted_tasks (instance TEXT PRIMARY KEY, record BLOB NOT NULL);
    """,
    "ALTER TABLE bindings ADD COLUMN endorsements BLOB NOT NULL DEFAULT x'';",
    """
    CREATE TABLE usage_meters (
        id INTEGER PRIMARY KEY, side TEXT NOT NULL, machine BLOB NOT NULL, namespace BLOB NOT NULL, partner TEXT NOT NULL,
        partner_name TEXT NOT NULL, first_ms INTEGER NOT NULL, last_ms INTEGER NOT NULL,
        UNIQUE (side, machine, namespace, partner));
    CREATE TABLE usage_readings (meter INTEGER, at_ms INTEGER, total BLOB NOT NULL, PRIMARY KEY (meter, at_ms)) WITHOUT ROWID;
    CREATE TABLE usage_machines (machine BLOB PRIMARY KEY, counted_ms INTEGER NOT NULL) WITHOUT ROWID;
    CREATE TABLE usage_peaks (namespace BLOB, hour INTEGER, peak BLOB NOT NULL, PRIMARY KEY (namespace, hour)) WITHOUT ROWID;
    """,
)
