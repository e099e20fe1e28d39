-- Creates the view rate, for programs that were written for the table of that name in the Go original
-- (https://github.com/RedBird96/gossip-price). Here, sign_data is a JSON array of all signers, and id is a hash, not a UUID.
--
-- Those programs assume that every row is the price of ether, so the view shows only ETH-USD in one network. If your network
-- is not called gossip-price, change the name in the WHERE clause. It is safe to run this file again.
--
--   psql "$GP_DATABASEURL" -f sql/rate.sql

CREATE OR REPLACE VIEW rate AS
SELECT id, round(price, 2)::text AS price, first_signer, sign_data::text AS sign_data,
       lastsigned_time AT TIME ZONE 'UTC' AS lastsigned_time, created_time AT TIME ZONE 'UTC' AS created_time
  FROM prices
 WHERE pair = 'ETH-USD' AND network = 'gossip-price';

-- With the wrong network name, the view would be empty without any error.
DO $$
BEGIN
  IF NOT EXISTS (SELECT FROM rate) AND EXISTS (SELECT FROM prices) THEN
    RAISE WARNING 'The view rate is empty. Edit sql/rate.sql to use a network that has ETH-USD prices, and run it again.'
      USING HINT = 'Networks in this database: ' || (SELECT string_agg(network, ', ' ORDER BY network) FROM networks);
  END IF;
END
$$;
