CREATE TABLE orders (
    id         uuid PRIMARY KEY DEFAULT gen_random_uuid(),
    item       text NOT NULL,
    placed_at  timestamptz NOT NULL DEFAULT now(),
    shipped_at timestamptz
);
CREATE INDEX orders_waiting ON orders (placed_at) WHERE shipped_at IS NULL;
