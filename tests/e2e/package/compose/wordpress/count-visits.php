<?php
// Stands in for a cache plugin, which Debian does not package: each page needs Redis, and fails without it.
$redis = new Redis();
$redis->connect(getenv('WP_REDIS_HOST'));
$redis->auth(getenv('WP_REDIS_PASSWORD'));
header('X-Visits: ' . $redis->incr('visits'));
header('X-Login: ' . $GLOBALS['wpdb']->get_var('SELECT CURRENT_USER()'));
