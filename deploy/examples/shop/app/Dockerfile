ARG PYTHON_IMAGE=python:3.13-alpine
FROM $PYTHON_IMAGE
WORKDIR /app
COPY requirements.txt .
# A base image that has the packages already needs no network.
RUN python3 -c "import gunicorn, psycopg_pool, redis" 2>/dev/null || pip install --no-cache-dir -r requirements.txt
COPY migrations migrations
COPY *.py ./
ENV PYTHONUNBUFFERED=1
USER nobody
CMD ["gunicorn", "--bind", "0.0.0.0:8000", "--threads", "8", "--worker-tmp-dir", "/dev/shm", "api:application"]
