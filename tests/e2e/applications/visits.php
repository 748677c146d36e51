<?php
// Counts 20 visits in one PHP session, and prints the count. In a cluster, phpredis has no locking.
$address = '127.0.0.1:' . getenv('PORT');
ini_set('session.save_handler', getenv('CLUSTER') ? 'rediscluster' : 'redis');
ini_set('session.save_path', getenv('CLUSTER') ? "seed[]=$address" : "tcp://$address");
ini_set('redis.session.locking_enabled', '1');
ini_set('redis.session.lock_retries', '-1');
ini_set('redis.session.lock_expire', '3600');
set_error_handler(function ($level, $message) {
    throw new ErrorException($message);
});

for ($i = 0; $i < 20; $i++) {
    session_id('shared');
    session_start();
    $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
    usleep(1000);
    session_write_close();
}
echo $_SESSION['visits'];
