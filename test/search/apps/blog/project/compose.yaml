services:
  db:
    image: mariadb:lab
    restart: always
    volumes:
      - db_data:/var/lib/mysql
    environment:
      MYSQL_ROOT_PASSWORD: ${DB_ROOT_PASSWORD}
      MYSQL_DATABASE: wordpress
      MYSQL_USER: wordpress
      MYSQL_PASSWORD: ${DB_PASSWORD}
    healthcheck:
      test: ["CMD", "mysqladmin", "ping", "-h", "127.0.0.1", "--silent"]
      interval: 5s
      retries: 10

  wordpress:
    image: wordpress:lab
    restart: always
    depends_on:
      db:
        condition: service_healthy
    x-skep: {https: www.example.com:80}
    environment:
      WORDPRESS_DB_HOST: db
      WORDPRESS_DB_NAME: wordpress
      WORDPRESS_DB_USER: wordpress
      WORDPRESS_DB_PASSWORD: ${DB_PASSWORD}
    volumes:
      - {type: volume, target: /var/www/html, x-skep: {shared: true}}
      - uploads:/var/www/html/wp-content/uploads
      - ./plugins:/var/www/html/wp-content/mu-plugins:ro
      - ./settings.ini:/etc/blog/settings.ini:ro
    healthcheck:
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1/wp-content/mu-plugins/guestbook.php"]
      interval: 5s
      retries: 3
    deploy:
      replicas: 2

volumes:
  db_data:
  uploads: {x-skep: {shared: true}}
