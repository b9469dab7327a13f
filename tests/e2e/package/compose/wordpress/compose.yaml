x-common: &common
  pull_policy: never
  restart: unless-stopped

services:
  db:
    <<: *common
    image: mariadb
    environment:
      MARIADB_ROOT_PASSWORD: ${DB_ROOT_PASSWORD}
      MARIADB_DATABASE: wordpress
      MARIADB_USER: ${DB_USER:-wordpress}
      MARIADB_PASSWORD: ${DB_PASSWORD}
    volumes: ["/usr:/usr:ro", "db:/var/lib/mysql"]
    healthcheck:
      test: [CMD, mariadb-admin, ping, --protocol=tcp, --user=healthcheck]
      interval: 2s
      start_period: 3m

  redis:
    <<: *common
    image: redis
    command: redis-server --requirepass ${REDIS_PASSWORD}
    volumes: ["/usr:/usr:ro"]

  wordpress:
    <<: *common
    image: wordpress
    stop_signal: SIGINT
    ports: ["127.0.0.1:8080:80"]
    environment:
      WORDPRESS_DB_HOST: db
      WORDPRESS_DB_NAME: wordpress
      WORDPRESS_DB_USER: ${DB_USER:-wordpress}
      WORDPRESS_DB_PASSWORD: ${DB_PASSWORD}
      WP_REDIS_HOST: redis
      WP_REDIS_PASSWORD: ${REDIS_PASSWORD}
    volumes: ["/usr:/usr:ro", "site:/var/www/html"]
    depends_on:
      db: { condition: service_healthy }
      redis: { condition: service_started }
    healthcheck:
      test: [CMD, php, -r, "exit((int) !file_get_contents('http://127.0.0.1/wp-admin/install.php'));"]
      interval: 2s
      timeout: 20s
      start_period: 2m

volumes:
  db:
  site:
